/* The disk format of an image that has its data already: for one that was declared `raw` and is
 * something else. Who sends the command has looked at the data. */
#include "meta/apply/apply.h"

int apply_image_format(struct apply *a, const json_t *cmd)
{
    const char *format = json_str(cmd, "disk_format"), *stale = json_str(cmd, "unset");
    const json_t *size = json_object_get(cmd, "virtual_size");
    json_t *old = NULL;
    if (!field_text_ok(format, false, 255) ||
        !(json_is_null(size) || (json_is_integer(size) && json_integer_value(size) >= 0))) {
        return apply_refuse(a, TSR_EINVAL, "Invalid disk format.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    if (rv == 0 && !apply_image_is_active(old)) {
        rv = apply_refuse(a, TSR_ECONFLICT, "The image has no data yet.");
    }
    json_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next != NULL) {
        put_str(a, next, "disk_format", format);
        put_copy(a, next, "virtual_size", size);
        if (stale != NULL) {
            json_object_del(json_obj(next, "props"), stale);
        }
        if (a->w.error == 0 && !json_equal(old, next)) {
            apply_image_touch(a, next, true);
            rv = apply_image_store(a, old, next);
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}
