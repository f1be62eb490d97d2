/* The commands of migrations and mirrors. */
#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/model/image_status.h"
#include "tessera/base/scoped.h"

static int64_t not_later(int64_t time, int64_t now)
{
    return time < now ? time : now;
}

/* Finds an image that a migration may change. */
static int find_own(struct apply *a, const json_t *cmd, json_t **out)
{
    int rv = apply_image(a, json_str(cmd, "id"), out);
    const json_t *mirror = rv == 0 ? json_obj(*out, "mirror") : NULL;
    return mirror == NULL ? rv
                          : apply_refuse(a, TSR_EFORBIDDEN,
                                         "The image is mirrored from %s, and is read-only here.",
                                         json_str_or(mirror, "from", ""));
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
    int rv = find_own(a, cmd, &old);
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
    int rv = find_own(a, cmd, &old);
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

/* --- mirrors -------------------------------------------------------------------------------- */

static bool mirror_ok(const json_t *cmd)
{
    const char *gone = json_str(cmd, "gone");
    int64_t created = json_int(cmd, "created_at", 0), updated = json_int(cmd, "updated_at", 0);
    bool dated = created > 0 && updated >= created;
    bool gone_ok = gone == NULL || strcmp(gone, "pending") == 0 || strcmp(gone, "deleted") == 0;
    return field_text_ok(json_str(cmd, "cluster"), false, 64) &&
           field_text_ok(json_str(cmd, "generation"), true, 64) &&
           field_text_ok(json_str(cmd, "from"), false, 255) && gone_ok &&
           (dated ? gone == NULL : created == 0 && updated == 0);
}

static bool is_same(const json_t *a, const json_t *b, const char *key)
{
    return json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* The delay of a deletion begins when this cluster first hears of it, by its own clock. */
static json_t *mirror_of(struct apply *a, const json_t *cmd, const json_t *image)
{
    const json_t *old = json_obj(image, "mirror");
    const char *gone = json_str(cmd, "gone");
    bool has_data = apply_image_is_active(image);
    bool compared = json_bool(old, "whole", false) || json_bool(cmd, "data", false);
    json_t *mirror = json_object();
    put_str(a, mirror, "cluster", json_str(cmd, "cluster"));
    put_str(a, mirror, "from", json_str(cmd, "from"));
    put_str(a, mirror, "generation", json_str(cmd, "generation"));
    put_bool(a, mirror, "whole", has_data && compared);
    if (gone != NULL) {
        bool known = is_same(old, cmd, "gone") && is_same(old, cmd, "generation");
        put_str(a, mirror, "gone", gone);
        put_int(a, mirror, "gone_at", known ? json_int(old, "gone_at", a->now) : a->now);
    }
    return mirror;
}

/* Marks an image as the copy of one in another cluster, or brings that mark up to date. */
int apply_image_mirror(struct apply *a, const json_t *cmd)
{
    json_auto_t *old = NULL;
    if (!mirror_ok(cmd)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid source of a mirror.");
    }
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    if (rv != 0) {
        return rv;
    }
    if (!json_bool(cmd, "adopt", false) && !is_same(json_obj(old, "mirror"), cmd, "cluster")) {
        return apply_refuse(a, TSR_ECONFLICT, "The image is no mirror of that cluster.");
    }
    if (json_bool(cmd, "adopt", false) && image_status_in(old, IMAGE_RECEIVING)) {
        return apply_refuse(a, TSR_ECONFLICT, "The image is receiving data.");
    }
    json_auto_t *next = apply_copy(a, old);
    if (next == NULL) {
        return TSR_ENOMEM;
    }
    put_value(a, next, "mirror", mirror_of(a, cmd, old));
    (void)json_object_del(next, "promoted");
    (void)json_object_del(next, "origin"); /* no migration may delete it */
    if (json_int(cmd, "created_at", 0) > 0) {
        put_int(a, next, "created_at", not_later(json_int(cmd, "created_at", 0), a->now));
        put_int(a, next, "updated_at", not_later(json_int(cmd, "updated_at", 0), a->now));
    }
    if (a->w.error != 0 || json_equal(old, next)) {
        return a->w.error;
    }
    apply_image_touch(a, next, false);
    return apply_image_store(a, old, next);
}

/* Makes a mirrored image one of this cluster's own. If its run ended between the data and the last
 * step, the source may have deactivated it, so it is deactivated here. */
int apply_image_promote(struct apply *a, const json_t *cmd)
{
    json_auto_t *old = NULL;
    int rv = apply_image(a, json_str(cmd, "id"), &old);
    if (rv != 0) {
        return rv;
    }
    const json_t *mirror = json_obj(old, "mirror");
    if (mirror == NULL) {
        return json_str(old, "promoted") != NULL
                   ? 0
                   : apply_refuse(a, TSR_ECONFLICT, "The image is not mirrored.");
    }
    json_auto_t *next = apply_copy(a, old);
    if (next == NULL) {
        return TSR_ENOMEM;
    }
    (void)json_object_del(next, "mirror");
    put_str(a, next, "promoted", json_str(mirror, "cluster"));
    if (apply_image_is_active(old) && !json_bool(mirror, "whole", false)) {
        put_str(a, next, "status", image_status_name(IMAGE_DEACTIVATED));
    }
    apply_image_touch(a, next, false);
    return a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
}
