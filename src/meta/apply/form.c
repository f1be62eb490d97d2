/* The commands that say in which form an image's data is stored (model/image_form.h). */
#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/model/image_form.h"

/* Finds the image, which must have its data, under the manifest that the command's @key names. */
static int find_with(struct apply *a, const json_t *cmd, const char *key, json_t **out)
{
    int rv = apply_image_any(a, json_str(cmd, "id"), out);
    if (rv == 0 && (!apply_image_is_active(*out) ||
                    !json_equal(json_object_get(cmd, key), json_object_get(*out, "manifest")))) {
        rv = apply_refuse(a, TSR_ECONFLICT, "The image has other data now.");
    }
    return rv;
}

static int store(struct apply *a, const json_t *old, json_t *next)
{
    apply_image_touch(a, next, false);
    return a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
}

/* It comes in one batch with the activation, so no host sees the data without this. */
int apply_image_map(struct apply *a, const json_t *cmd)
{
    json_auto_t *old = NULL;
    const char *series = json_str_or(cmd, "series", "");
    int64_t length = json_int(cmd, "length", 0), added = json_int(cmd, "added", -1);
    int rv = find_with(a, cmd, "manifest", &old);
    if (rv != 0) {
        return rv;
    }
    int64_t size = json_int(old, "size", 0);
    if (length <= 0 || size <= 0 || length == size || added < 0 || !uuid_valid(series)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid map of an image.");
    }
    json_auto_t *next = apply_copy(a, old);
    json_t *map = json_pack("{s:I,s:s,s:I}", "length", (json_int_t)length, "series", series,
                            "added", (json_int_t)added);
    if (next == NULL || map == NULL) {
        json_decref(map);
        return a->w.error = TSR_ENOMEM;
    }
    put_value(a, next, IMAGE_FORM_MAP, map);
    return store(a, old, next);
}

/* Gives a mapped image its plain data instead. The members are those of image.activate, and `from`
 * is the stored manifest. Size and checksums stay as they are. */
int apply_image_unmap(struct apply *a, const json_t *cmd)
{
    static const char *const kept[] = {"size", "virtual_size", "checksum", "os_hash_algo",
                                       "os_hash_value"};
    json_auto_t *old = NULL;
    int rv = find_with(a, cmd, "from", &old);
    if (rv != 0) {
        return rv;
    }
    if (!image_form_is_mapped(old) || json_int(cmd, "size", -1) != json_int(old, "size", 0)) {
        return apply_refuse(a, TSR_ECONFLICT, "The image has other data now.");
    }
    json_auto_t *next = apply_copy(a, old);
    rv = next != NULL ? apply_data_seal(a, cmd, next) : a->w.error;
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        put_copy(a, next, kept[i], json_object_get(old, kept[i]));
    }
    return store(a, old, next);
}
