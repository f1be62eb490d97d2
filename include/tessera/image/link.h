/* Links: URLs with which a tool that cannot log in downloads one image (docs/links.md).
 *
 * A link is a directory entry, so every host knows it, and deleting the entry revokes it. The
 * secret in its URL is its id and a signature by the cluster key. Hosts compute the signature and
 * never store it, so the consensus log, the store and events cannot give it away. Thread: a worker.
 */
#ifndef TESSERA_IMAGE_LINK_H
#define TESSERA_IMAGE_LINK_H

#include "tessera/image.h"

enum { LINK_ID_TEXT = 16, LINK_SECRET_TEXT = LINK_ID_TEXT + 32 };

/* Checks a request {seconds?, file_name?} (may be NULL) for a link to the image @id, and makes the
 * entry, which is not stored yet. Its "maker" is a grant (identity/grant.h). @own_identity is as in
 * link_query. */
int link_draft(struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
               bool own_identity, const char *id, const json_t *request, json_t **out,
               struct err *err);
void link_store(struct image_ctx *ctx, const struct caller *caller, json_t *link, image_cb cb,
                void *arg);
void link_revoke(struct image_ctx *ctx, const struct caller *caller, const char *id,
                 const char *link_id, image_cb cb, void *arg);

/* Reads an entry. TSR_ENOENT: there is none, or it has ended. */
int link_get(struct meta_view *view, const char *link_id, int64_t now_us, json_t **out);
/* The same for the parts of a URL. TSR_ENOENT also if one of them was altered. */
int link_open(const struct identity *identity, struct meta_view *view, const char *secret,
              const char *file_name, int64_t now_us, json_t **out);
void link_secret(const struct identity *identity, const json_t *link,
                 char out[LINK_SECRET_TEXT + 1]);

/* The entry as @caller sees it, without the secret. Only administrators learn which user of another
 * project has made it. Returns a new reference. */
json_t *link_render(const json_t *link, const struct caller *caller);

struct link_query {
    const char *image;
    const char *marker; /* "" at first */
    int64_t now_us;
    bool own_identity; /* the directory knows the makers, and no external Keystone */
};
struct link_page {
    json_t *links; /* entries */
    char *marker;  /* of the next page, or NULL */
};
/* Reads a page of the links that the caller sees, without those that are known to have ended. A
 * project sees its own also while the image is out of its reach. After 0, free @out. */
int link_list(struct meta_view *view, const struct caller *caller, const struct link_query *query,
              struct link_page *out, struct err *err);
void link_page_free(struct link_page *page);

#endif
