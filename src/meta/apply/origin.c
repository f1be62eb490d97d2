/* The commands of a migration. Older hosts do not know them, so cluster/origins.c sends them only
 * when there are none. */
#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/base/image_status.h"

static int64_t not_later(int64_t time, int64_t now)
{
    return time < now ? time : now;
}

/* Records where an image came from, and how old it was there. */
int apply_image_origin(struct apply *a, const json_t *cmd)
{
    const char *from = json_str(cmd, "from");
    int64_t created = json_int(cmd, "created_at", 0), updated = json_int(cmd, "updated_at", 0);
    json_t *old = NULL;
    if (!field_text_ok(from, false, 255) || created <= 0 || updated < created) {
        return apply_refuse(a, TSR_EINVAL, "Invalid origin.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    json_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next != NULL) {
        put_str(a, next, "origin", from);
        put_int(a, next, "created_at", not_later(created, a->now));
        put_int(a, next, "updated_at", not_later(updated, a->now));
        if (a->w.error == 0 && !json_equal(old, next)) {
            apply_image_touch(a, next, false); /* later changes by users get later times */
            rv = apply_image_store(a, old, next);
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}

/* Lets an empty image take data again. Version 0.2 activated images of unknown size without their
 * data, and they cannot be deleted and copied again, because an id is used only once. */
int apply_image_requeue(struct apply *a, const json_t *cmd)
{
    json_t *old = NULL, *next = NULL;
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    bool complete = image_status_in(old, IMAGE_COMPLETE);
    if (rv == 0 && (!complete || json_int(old, "size", -1) != 0)) {
        rv = apply_refuse(a, TSR_ECONFLICT, "Only an image of 0 bytes can be queued again.");
    }
    if (rv == 0 && (next = apply_copy(a, old)) != NULL) {
        apply_data_drop(a, next);
        apply_image_touch(a, next, true);
        rv = a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
    }
    json_decref(next);
    json_decref(old);
    return rv;
}
