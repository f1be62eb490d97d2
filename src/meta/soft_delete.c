#include "tessera/meta/soft_delete.h"

#include <string.h>

#include "meta/index.h"
#include "meta/usage.h"
#include "meta/view.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

int soft_delete_delay(struct meta_view *v, int64_t *seconds_out)
{
    json_auto_t *value = NULL;
    int rv = meta_setting_get(v, SOFT_DELETE_SETTING, &value);
    *seconds_out = json_integer_value(value);
    return rv == TSR_ENOENT ? 0 : rv;
}

int soft_delete_any_text(struct meta_view *v, const char *id, struct meta_text *out)
{
    struct key key;
    if (id == NULL || strlen(id) != META_IMAGE_ID_SIZE) {
        return TSR_ENOENT;
    }
    key_of_text(&key, id);
    return view_text(v, DB_IMAGE, &key, out);
}

int soft_delete_get(struct meta_view *v, const char *id, json_t **out)
{
    struct meta_text text;
    int rv = soft_delete_any_text(v, id, &text);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *image = json_parse(text.text, text.size);
    if (image == NULL) {
        return TSR_ENOMEM;
    }
    if (!soft_delete_marks(image)) {
        return TSR_ENOENT;
    }
    *out = json_incref(image);
    return 0;
}

static int add_image(struct meta_view *v, const struct key *bucket, struct kv_val key, json_t *list)
{
    char id[META_IMAGE_ID_SIZE + 1] = "";
    json_t *image = NULL;
    if (key.size == bucket->size + META_IMAGE_ID_SIZE) {
        memcpy(id, (const char *)key.data + bucket->size, META_IMAGE_ID_SIZE);
    }
    int rv = soft_delete_get(v, id, &image);
    if (rv != 0) {
        return rv == TSR_ENOENT ? meta_report_damage(v->meta, DB_INDEX + SORT_ID) : rv;
    }
    return json_array_append_new(list, image) == 0 ? 0 : TSR_ENOMEM;
}

int soft_delete_list(struct meta_view *v, const char *owner, const char *after, size_t limit,
                     json_t **array_out)
{
    struct kv_cursor *cursor;
    struct key bucket, from;
    if (strlen(after) > META_IMAGE_ID_SIZE) {
        return TSR_EINVAL;
    }
    index_deleted_bucket(&bucket, owner);
    from = bucket;
    key_text(&from, after);
    key_byte(&from, 0); /* the next possible key */
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_INDEX + SORT_ID, &cursor);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *list = json_array();
    struct kv_val key = key_val(&from), value;
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && val_starts(key, &bucket) && json_array_size(list) < limit) {
        rv = add_image(v, &bucket, key, list);
        if (rv == 0) {
            rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    *array_out = json_incref(list);
    return 0;
}

int soft_delete_usage(struct meta_view *v, struct meta_usage *out)
{
    return meta_usage_get(v, usage_of_deleted, out);
}

/* Whether @note is about the image's present deletion. The times of a record never decrease, so
 * after a date in the future all its deletions have that date, and only the version tells them
 * apart. */
static bool is_about(const json_t *note, const json_t *image)
{
    int64_t deleted_at = json_int(json_obj(image, "deleted"), "at", 0);
    return json_int(note, "deleted_at", -1) == deleted_at &&
           (json_int(note, "at", 0) >= deleted_at ||
            json_int(note, "image_version", -1) == json_int(image, "version", 0));
}

int soft_delete_start(struct meta_view *v, const json_t *image, struct soft_delete_start *out)
{
    const json_t *deleted = json_obj(image, "deleted");
    int64_t at = json_int(deleted, "at", 0), restored = 0;
    json_auto_t *note = NULL;
    int rv = meta_last_restore(v, &restored);
    if (rv == 0) {
        rv = meta_dir_get(v, DIR_DELAY, json_str_or(image, "id", ""), &note);
    }
    *out = (struct soft_delete_start){
        .at_us = restored > at ? restored : at,
        .delay_us = json_int(deleted, "until", INT64_MAX / 2) - at,
        .restored_us = restored,
    };
    if (is_about(note, image) && json_int(note, "restored_at", -1) == restored) {
        out->at_us = json_int(note, "at", out->at_us);
        out->noted = true;
        out->disputed = json_bool(note, "disputed", false);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

json_t *soft_delete_note_start(const json_t *image, const struct soft_delete_start *start)
{
    return json_pack("{s:s,s:s,s:s,s:{s:I,s:I,s:I,s:I,s:b}}", "op", "dir.put", "kind",
                     dir_kind_name(DIR_DELAY), "id", json_str_or(image, "id", ""), "value",
                     "deleted_at", (json_int_t)json_int(json_obj(image, "deleted"), "at", 0),
                     "image_version", (json_int_t)json_int(image, "version", 0), "restored_at",
                     (json_int_t)start->restored_us, "at", (json_int_t)start->at_us, "disputed",
                     start->disputed);
}

int soft_delete_due(struct meta_view *v, const json_t *image, int64_t *at_out)
{
    struct soft_delete_start start;
    int rv = soft_delete_start(v, image, &start);
    *at_out = start.at_us + start.delay_us;
    return rv;
}
