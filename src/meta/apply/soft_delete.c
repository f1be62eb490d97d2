/* Commands that delete an image for a while only, bring it back, and delete it for good. */
#include "tessera/meta/soft_delete.h"

#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/meta/kinds.h"

static int store(struct apply *a, const json_t *old, json_t *next)
{
    apply_image_touch(a, next, true);
    return a->w.error != 0 ? a->w.error : apply_image_store(a, old, next);
}

/* Whether Nova has made the image's data in Ceph. A purge would remove it there. */
static bool is_posted(struct apply *a, const char *id)
{
    struct key key;
    json_auto_t *entry = NULL;
    key_of_dir(&key, dir_kind_name(DIR_CEPH), id);
    return writeset_get_json(&a->w, DB_DIR, &key, &entry) == 0 &&
           strcmp(json_str_or(entry, "state", ""), "posted") == 0;
}

/* An image without data has nothing to bring back, and goes at once. */
int apply_image_soft_delete(struct apply *a, const json_t *cmd)
{
    const char *id = json_str(cmd, "id");
    int64_t seconds = json_int(cmd, "seconds", 0);
    json_auto_t *old = NULL, *members = NULL;
    if (seconds < 1 || seconds > SOFT_DELETE_DELAY_MAX_S) {
        return apply_refuse(a, TSR_EINVAL, "Invalid delay.");
    }
    int rv = apply_image_deletable(a, id, &old);
    if (rv != 0) {
        return rv;
    }
    if (!apply_image_is_active(old) && !is_posted(a, id)) {
        return a->w.error != 0 ? a->w.error : apply_image_erase(a, old);
    }
    rv = apply_members(a, id, &members);
    json_auto_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next == NULL) {
        return rv != 0 ? rv : TSR_ENOMEM;
    }
    if (!apply_image_is_active(old)) { /* it may be being read back */
        apply_data_drop(a, next);
    }
    json_int_t at = apply_time(a, json_int(old, "updated_at", 0));
    put_value(a, next, "deleted",
              json_pack("{s:I,s:I}", "at", at, "until", at + seconds * 1000000));
    deleted_note(a, old, members);
    return store(a, old, next);
}

/* `deleted_at` names the deletion, because the image may have been undeleted and deleted again. */
static int find_deleted(struct apply *a, const json_t *cmd, json_t **out)
{
    const char *id = json_str_or(cmd, "id", "");
    int rv = apply_image_any(a, id, out);
    if (rv != 0) {
        return rv;
    }
    if (!soft_delete_marks(*out) ||
        json_int(json_obj(*out, "deleted"), "at", 0) != json_int(cmd, "deleted_at", -1)) {
        return apply_refuse(a, TSR_ENOENT, "No deleted image found with ID %s", id);
    }
    return 0;
}

static int add_link_deletion(void *arg, struct kv_val key, struct kv_val value)
{
    const char *kind = dir_kind_name(DIR_LINK);
    size_t skip = strlen(kind) + 1;
    (void)value;
    json_t *deletion =
        json_pack("{s:s,s:s%}", "kind", kind, "id", (const char *)key.data + skip, key.size - skip);
    return json_array_append_new(arg, deletion) == 0 ? 0 : TSR_ENOMEM;
}

/* Whoever held a link may have been the reason for the deletion. */
static int delete_links(struct apply *a, const char *image_id)
{
    struct key prefix;
    json_auto_t *deletions = json_array();
    key_of_dir(&prefix, dir_kind_name(DIR_LINK), image_id);
    int rv = writeset_scan(&a->w, DB_DIR, &prefix, add_link_deletion, deletions);
    for (size_t i = 0; rv == 0 && i < json_array_size(deletions); i++) {
        rv = apply_dir_delete(a, json_array_get(deletions, i));
    }
    if (rv == TSR_ENOMEM) {
        a->w.error = rv;
    }
    return rv;
}

int apply_image_undelete(struct apply *a, const json_t *cmd)
{
    json_auto_t *old = NULL;
    int rv = find_deleted(a, cmd, &old);
    if (rv != 0) {
        return rv;
    }
    rv = delete_links(a, json_str(old, "id"));
    json_auto_t *next = rv == 0 ? apply_copy(a, old) : NULL;
    if (next == NULL) {
        return rv != 0 ? rv : TSR_ENOMEM;
    }
    (void)json_object_del(next, "deleted");
    put_int(a, next, "undeleted_at", apply_time(a, json_int(old, "updated_at", 0)));
    rv = store(a, old, next);
    if (rv == 0) {
        apply_result(a, "image", json_incref(next));
    }
    return rv;
}

int apply_image_purge(struct apply *a, const json_t *cmd)
{
    json_auto_t *image = NULL;
    int rv = find_deleted(a, cmd, &image);
    return rv != 0 ? rv : apply_image_erase(a, image);
}
