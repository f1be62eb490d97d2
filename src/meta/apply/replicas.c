/* How many replicas one image should have, whatever the cluster's setting says. */
#include "meta/apply/apply.h"

int apply_image_replicas(struct apply *a, const json_t *cmd)
{
    const json_t *count = json_object_get(cmd, "count");
    json_t *old = NULL;
    bool reset = count == NULL || json_is_null(count);
    if (!reset && (!json_is_integer(count) || json_integer_value(count) < 1 ||
                   json_integer_value(count) > IMAGE_REPLICAS_MAX)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid number of replicas.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    json_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next != NULL) {
        if (reset) {
            json_object_del(next, "replicas_wanted");
        } else {
            put_copy(a, next, "replicas_wanted", count);
        }
        if (a->w.error == 0 && !json_equal(old, next)) {
            apply_image_touch(a, next, false);
            rv = apply_image_store(a, old, next);
        }
    }
    json_decref(next);
    json_decref(old);
    return rv;
}
