/* Tasks in the order in which they were made: all of them, those of a project, and those of an
 * image.
 *
 * Task ids are random, but pages of tasks are sorted by age. Like `deleted`, this index belongs to
 * each host alone, and is part of neither the digest nor snapshots. A host makes it from the tasks
 * if it is empty.
 *
 *   'a' | place,  'o' owner 00 | place,  'i' image id 00 | place;  place = BE64 created_at | id */
#include <stdlib.h>
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/task_order.h"
#include "meta/view.h"
#include "tessera/meta/tasks.h"
#include "tessera/meta/kinds.h"

enum { BUCKETS = 3 };

static void bucket_key(struct key *k, char letter, const char *arg)
{
    key_init(k);
    key_byte(k, (uint8_t)letter);
    if (arg != NULL) {
        key_short(k, arg);
        key_byte(k, 0);
    }
}

static void place_add(struct key *k, int64_t created_at, const char *id)
{
    key_be64(k, (uint64_t)created_at ^ (uint64_t)1 << 63);
    key_text(k, id);
}

/* Computes the keys of a task, and returns their number. */
static unsigned keys_of(const json_t *task, struct key keys[BUCKETS])
{
    const char *id = json_str_or(task, "id", "");
    const char *owner = json_str(task, "owner"), *image = json_str(task, "image_id");
    unsigned n = 0;
    bucket_key(&keys[n++], 'a', NULL);
    if (owner != NULL) {
        bucket_key(&keys[n++], 'o', owner);
    }
    if (image != NULL) {
        bucket_key(&keys[n++], 'i', image);
    }
    for (unsigned i = 0; i < n; i++) {
        place_add(&keys[i], json_int(task, "created_at", 0), id);
    }
    return n;
}

void task_order_set(struct apply *a, const json_t *task, bool there)
{
    struct key keys[BUCKETS];
    for (unsigned n = keys_of(task, keys), i = 0; i < n; i++) {
        if (there) {
            writeset_put(&a->w, DB_TASK_ORDER, key_val(&keys[i]), kv_val_of("", 0));
        } else {
            writeset_del(&a->w, DB_TASK_ORDER, key_val(&keys[i]));
        }
    }
}

/* --- making it ------------------------------------------------------------------------------ */

static int add_task(struct kv *kv, struct kv_txn *txn, struct kv_val key, struct kv_val value)
{
    static const char *const kept[] = {"created_at", "id", "image_id", "owner", NULL};
    struct key keys[BUCKETS];
    const char *text;
    size_t size;
    json_t *task =
        record_decode(key, value, &text, &size) == 0 ? json_parse_members(text, size, kept) : NULL;
    if (task == NULL) {
        return TSR_ECORRUPT;
    }
    int rv = 0;
    for (unsigned n = keys_of(task, keys), i = 0; i < n && rv == 0; i++) {
        rv = kv_put(kv, txn, DB_TASK_ORDER, key_val(&keys[i]), kv_val_of("", 0));
    }
    json_decref(task);
    return rv;
}

int task_order_build(struct kv *kv, struct kv_txn *txn, bool *any_out)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    struct key prefix;
    uint64_t count;
    *any_out = false;
    int rv = kv_count(kv, txn, DB_TASK_ORDER, &count);
    if (rv != 0 || count != 0 || (rv = kv_cursor_open(kv, txn, DB_DIR, &cursor)) != 0) {
        return rv;
    }
    key_of_dir(&prefix, dir_kind_name(DIR_TASK), "");
    key = key_val(&prefix);
    rv = kv_cursor_move(kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && val_starts(key, &prefix)) {
        rv = add_task(kv, txn, key, value);
        *any_out = true;
        rv = rv == 0 ? kv_cursor_move(kv, cursor, KV_NEXT, &key, &value) : rv;
    }
    kv_cursor_close(kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

/* --- reading it ----------------------------------------------------------------------------- */

static int task_text(struct meta_view *v, struct kv_val index_key, struct meta_task_place *place,
                     struct meta_text *out)
{
    struct key key;
    struct kv_val value;
    if (index_key.size < 8 + META_IMAGE_ID_SIZE) {
        return meta_report_damage(v->meta, DB_TASK_ORDER);
    }
    const uint8_t *at = (const uint8_t *)index_key.data + index_key.size - META_IMAGE_ID_SIZE;
    memcpy(place->id, at, META_IMAGE_ID_SIZE);
    place->id[META_IMAGE_ID_SIZE] = 0;
    place->created_at = (int64_t)(be64_read(at - 8) ^ (uint64_t)1 << 63);
    key_of_dir(&key, dir_kind_name(DIR_TASK), place->id);
    int rv = kv_get(v->meta->kv, v->txn, DB_DIR, key_val(&key), &value);
    if (rv == 0 && record_decode(key_val(&key), value, &out->text, &out->size) != 0) {
        rv = meta_report_damage(v->meta, DB_DIR);
    }
    return rv;
}

int meta_task_scan(struct meta_view *v, const struct meta_task_query *q,
                   struct meta_task_place *place, size_t max,
                   bool (*cb)(void *arg, const struct meta_text *record), void *arg,
                   size_t *count_out)
{
    struct kv_cursor *cursor;
    struct key bucket;
    struct kv_val key, value;
    struct meta_text text;
    bucket_key(&bucket,
               q->image != NULL   ? 'i'
               : q->owner != NULL ? 'o'
                                  : 'a',
               q->image != NULL ? q->image : q->owner);
    struct key from = bucket;
    bool more = true, begins = place->id[0] == 0;
    *count_out = 0;
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_TASK_ORDER, &cursor);
    if (rv != 0) {
        return rv;
    }
    if (!begins) {
        place_add(&from, place->created_at, place->id);
        if (q->ascending) {
            key_byte(&from, 0); /* behind it */
        }
    } else if (!q->ascending) {
        key_after_prefix(&from);
    }
    key = key_val(&from);
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    if (!q->ascending && (rv == 0 || rv == TSR_ENOENT)) {
        rv = kv_cursor_move(v->meta->kv, cursor, rv == 0 ? KV_PREV : KV_LAST, &key, &value);
    }
    while (rv == 0 && more && *count_out < max && val_starts(key, &bucket)) {
        rv = task_text(v, key, place, &text);
        if (rv == 0) {
            more = cb(arg, &text);
        }
        (*count_out)++;
        if (rv == 0 || rv == TSR_ENOENT) {
            rv =
                kv_cursor_move(v->meta->kv, cursor, q->ascending ? KV_NEXT : KV_PREV, &key, &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}
