/* What downloads by a link (links.c) and the list of links (link_list.c) share, so that both judge
 * a link by the same rule. */
#ifndef API_V1_LINKS_H
#define API_V1_LINKS_H

#include "api/face.h"
#include "tessera/identity/keystone.h"

/* Whether an external Keystone knows the rights of the link's maker. Otherwise use grant_check. */
bool links_need_keystone(const struct api_req *r, const json_t *link);

/* Asks Keystone which rights a link's maker has now. The answer is in check.caller. */
struct link_inquiry {
    struct keystone_check check;
    struct api_req *r;
    char *subject;
    char path[64];
};
/* Returns as keystone_check. Call link_inquiry_end when the answer has been used. */
int link_inquiry_begin(struct link_inquiry *q, struct api_req *r, const json_t *link,
                       void (*cb)(struct keystone_check *check, int status), void *arg);
void link_inquiry_end(struct link_inquiry *q);

/* Finds the link's image, if @maker may download it under this host's rules. */
int links_find_image(struct api_req *r, const json_t *link, struct caller *maker,
                     json_t **image_out);
/* Whether @status proves that the link does not work. After other failures that is unknown. */
bool links_is_refusal(int status);

void links_list(struct api_req *r);

#endif
