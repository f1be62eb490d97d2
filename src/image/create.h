/* Checks the body of POST /v2/images and turns it into the image of the command. */
#ifndef IMAGE_CREATE_H
#define IMAGE_CREATE_H

#include "tessera/image.h"

/* Pure; @random_id is used if the body names no id. It checks in this order: forms (TSR_EINVAL),
 * names that clients may not set (TSR_EFORBIDDEN), the caller's rights (TSR_EFORBIDDEN), limits
 * (TSR_ETOOBIG). *image_out: a new reference. */
int create_evaluate(const json_t *body, const struct caller *caller,
                    const struct image_limits *limits, const char *random_id, json_t **image_out,
                    struct err *err);
/* That image as the store would make it (meta/apply/image.c), for the policy. Otherwise a client
 * could get around a rule by leaving a field out. NULL: out of memory. */
json_t *create_as_stored(json_t *given);
/* Whether a visibility needs a right of its own, in *action_out. */
bool create_visibility_right(const char *visibility, enum image_action *action_out);

#endif
