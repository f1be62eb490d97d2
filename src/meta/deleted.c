/* Remembers the places of deleted images in listings, so that a listing can continue after such an
 * image. Clients name the last image of a page as the marker, and many delete what they list.
 *
 * Each host notes this for itself when it applies a deletion. It is part of neither the digest nor
 * snapshots, and older versions do not write it. The last DELETED_MAX are kept.
 *
 *   'i', image id              the fields that orders and visibility_by_id need, and `members`
 *   'o', BE64 index, image id  nothing; the oldest come first */
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/query/query.h"
#include "tessera/meta/uploads.h"

enum { PROJECTS_MAX = 200, LOOK_BACK = 100 };

static void key_of_place(struct key *k, const char *id)
{
    key_init(k);
    key_byte(k, 'i');
    key_text(k, id);
}

static void key_of_age(struct key *k, uint64_t index, const char *id)
{
    key_init(k);
    key_byte(k, 'o');
    key_be64(k, index);
    key_text(k, id);
}

/* --- noting --------------------------------------------------------------------------------- */

static int take_first(void *arg, struct kv_val key, struct kv_val value)
{
    struct key *out = arg;
    (void)value;
    key_init(out);
    key_bytes(out, key.data, key.size);
    return 1;
}

static void forget_oldest(struct apply *a)
{
    struct key prefix, age, place;
    key_init(&prefix);
    key_byte(&prefix, 'o');
    if (writeset_scan(&a->w, DB_DELETED, &prefix, take_first, &age) != 1) {
        return;
    }
    key_init(&place);
    key_byte(&place, 'i');
    key_bytes(&place, age.data + 9, age.size - 9);
    writeset_del(&a->w, DB_DELETED, key_val(&age));
    writeset_del(&a->w, DB_DELETED, key_val(&place));
}

static json_t *place_json(struct apply *a, const json_t *image, const json_t *members)
{
    json_t *place = json_object(), *projects = json_array(), *member;
    size_t i;
    for (const char *const *f = record_order_names; *f != NULL; f++) {
        put_copy(a, place, *f, json_object_get(image, *f));
    }
    json_array_foreach(members, i, member)
    {
        if (i < PROJECTS_MAX) {
            (void)json_array_append(projects, json_object_get(member, "member_id"));
        }
    }
    put_value(a, place, "members", projects);
    return place;
}

void deleted_note(struct apply *a, const json_t *image, const json_t *members)
{
    struct key place, age;
    uint64_t count = 0;
    const char *id = json_str_or(image, "id", "");
    int rv = kv_count(a->w.kv, a->w.txn, DB_DELETED, &count);
    if (rv != 0) {
        a->w.error = rv;
        return;
    }
    if (count >= 2 * a->meta->deleted_max) {
        forget_oldest(a);
    }
    json_t *value = place_json(a, image, members);
    key_of_place(&place, id);
    key_of_age(&age, a->index, id);
    writeset_put_json(&a->w, DB_DELETED, &place, value);
    writeset_put(&a->w, DB_DELETED, key_val(&age), kv_val_of("", 0));
    json_decref(value);
}

/* --- finding -------------------------------------------------------------------------------- */

static bool was_member(const json_t *place, const char *project)
{
    size_t i;
    json_t *member;
    json_array_foreach(json_arr(place, "members"), i, member)
    {
        if (project != NULL && strcmp(json_string_value(member), project) == 0) {
            return true;
        }
    }
    return false;
}

int deleted_find(struct meta_view *v, const struct meta_image_query *q, const char *id,
                 json_t **out)
{
    struct key key;
    json_t *place = NULL;
    if (strlen(id) != META_IMAGE_ID_SIZE) {
        return TSR_ENOENT;
    }
    key_of_place(&key, id);
    int rv = view_get(v, DB_DELETED, &key, &place);
    if (rv != 0) {
        return rv;
    }
    struct visibility_image image = visibility_image_of(place);
    rv = visibility_by_id(v, q, &image);
    if (rv < 0 || (rv == 0 && !was_member(place, q->project))) {
        json_decref(place);
        return rv < 0 ? rv : TSR_ENOENT;
    }
    *out = place;
    return 0;
}

int64_t meta_last_deletion(struct meta_view *v)
{
    struct kv *kv = v->meta->kv;
    struct kv_cursor *cursor = NULL;
    struct kv_val age = {0}, value;
    json_t *tombstone = NULL;
    if (kv_cursor_open(kv, v->txn, DB_DELETED, &cursor) != 0) {
        return 0;
    }
    for (int n = 0; n < LOOK_BACK && tombstone == NULL; n++) {
        char id[META_IMAGE_ID_SIZE + 1] = "";
        struct key key;
        json_t *place = NULL;
        if (kv_cursor_move(kv, cursor, KV_PREV, &age, &value) != 0 ||
            age.size < 9 + META_IMAGE_ID_SIZE) {
            break;
        }
        memcpy(id, (const char *)age.data + 9, META_IMAGE_ID_SIZE);
        key_of_place(&key, id);
        if (view_get(v, DB_DELETED, &key, &place) == 0 && json_int(place, "size", 0) > 0) {
            key_of_text(&key, id);
            (void)view_get(v, DB_TOMBSTONE, &key, &tombstone);
        }
        json_decref(place);
    }
    kv_cursor_close(kv, cursor);
    int64_t at = json_int(tombstone, "deleted_at", 0);
    json_decref(tombstone);
    return at;
}
