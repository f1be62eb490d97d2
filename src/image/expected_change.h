/* Sends a command about one image that names no version of its record, under the caller's
 * condition.
 */
#ifndef IMAGE_EXPECTED_CHANGE_H
#define IMAGE_EXPECTED_CHANGE_H

#include "image/change.h"

/* As change_submit_keyed. The caller has just been allowed @action. */
void expected_submit(struct image_ctx *ctx, const struct caller *caller, enum image_action action,
                     json_t *command, enum change_result result, image_cb cb, void *arg);
/* The same for a member.remove, which first takes the member from the name's other versions. */
void expected_submit_unsharing(struct image_ctx *ctx, const struct caller *caller, json_t *command,
                               image_cb cb, void *arg);
/* Whether @command is the check that such a change begins with. */
static inline bool expected_is_check(const json_t *command)
{
    return json_bool(command, "expected", false);
}

#endif
