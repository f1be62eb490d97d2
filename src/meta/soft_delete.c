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

int soft_delete_due(struct meta_view *v, const json_t *image, int64_t *at_out)
{
    const json_t *deleted = json_obj(image, "deleted");
    int64_t at = json_int(deleted, "at", 0), until = json_int(deleted, "until", INT64_MAX);
    int64_t restored = 0;
    int rv = meta_last_restore(v, &restored);
    *at_out = restored > at && until < INT64_MAX ? restored + (until - at) : until;
    return rv;
}
