/* Replaces the store by a received stream.
 *
 * First the whole stream is checked. Then the store is emptied and filled in the order of its keys,
 * which packs its pages and writes each of them once: first the records as they come, then
 * everything that is derived from them, which a sorter has put in order. This takes several
 * transactions of limited size. All but the last one leave a point that says "importing". So
 * readers are refused meanwhile, and the next open notices a crash in between. */
#include <stdio.h>
#include <string.h>

#include "meta/index.h"
#include "meta/internal.h"
#include "meta/snapshot/sorter.h"
#include "meta/task_order.h"
#include "meta/uploads.h"
#include "meta/usage.h"
#include "tessera/base/log.h"

enum {
    TXN_BYTES = 16 * 1024 * 1024,
    IMAGES_AT_ONCE = 500,
    COUNT_COST = 128, /* how much an image in its project's counters counts towards TXN_BYTES */
    PATH_ROOM = 1024,
};

struct import {
    struct meta *meta;
    struct kv *kv;
    struct kv_txn *txn;
    struct sorter *derived;
    struct writeset scratch; /* for one image; it never writes to the store */
    size_t bytes;            /* in this transaction */
    bool committed;
};

static int import_commit(struct import *im)
{
    int rv = kv_commit(im->kv, im->txn);
    im->txn = NULL;
    im->bytes = 0;
    im->committed = im->committed || rv == 0;
    return rv;
}

static int import_room(struct import *im, size_t bytes)
{
    im->bytes += bytes;
    if (im->bytes < TXN_BYTES) {
        return 0;
    }
    int rv = import_commit(im);
    return rv == 0 ? kv_begin(im->kv, true, &im->txn) : rv;
}

static int import_put(struct import *im, unsigned db, struct kv_val key, struct kv_val value)
{
    int rv = kv_append(im->kv, im->txn, db, key, value);
    if (rv == TSR_EINVAL) { /* the key was derived twice */
        rv = kv_put(im->kv, im->txn, db, key, value);
    }
    return rv == 0 ? import_room(im, key.size + value.size) : rv;
}

static int derive(struct import *im, unsigned db, const struct key *key, struct kv_val value)
{
    return sorter_add(im->derived,
                      &(struct sorter_entry){.db = db, .key = key_val(key), .value = value});
}

/* --- records ---------------------------------------------------------------------------------- */

static int derive_result(struct import *im, struct kv_val id, const char *text, size_t size)
{
    struct key key;
    if (id.size != COMMAND_ID_SIZE || size < 8) {
        return TSR_ECORRUPT;
    }
    key_of_result_order(&key, be64_read((const uint8_t *)text), id.data);
    return derive(im, DB_RESULT_ORDER, &key, kv_val_of("", 0));
}

static int derive_name(struct import *im, struct kv_val of, const char *text, size_t size)
{
    struct key key;
    uint8_t out[DIR_ID_MAX + 4];
    json_t *value = json_parse(text, size);
    const char *id = json_str(value, "id"), *name = json_str(value, "name");
    const char *kind = of.data;
    int rv = 0;
    if (id == NULL || kind == NULL || strlen(id) > DIR_ID_MAX || memchr(kind, 0, of.size) == NULL ||
        !dir_kind_ok(kind)) {
        rv = TSR_ECORRUPT;
    } else if (name != NULL) {
        key_of_dir_name(&key, kind, dir_domain(kind, value), name);
        record_encode(key_val(&key), id, strlen(id), out);
        rv = derive(im, DB_DIR_NAME, &key, kv_val_of(out, strlen(id) + 4));
    }
    json_decref(value);
    return rv;
}

static int import_records(struct import *im, struct stream_reader *s, struct fsm_point *at)
{
    struct stream_record record = {0};
    const char *text;
    size_t size;
    struct stream_point point = {0};
    int rv = stream_begin(s, &point);
    *at = point_of_stream(&point);
    while (rv == 0 && (rv = stream_next(s, &record)) == 1) {
        rv = record_decode(record.key, record.value, &text, &size);
        if (rv == 0 && record.db == DB_RESULT) {
            rv = derive_result(im, record.key, text, size);
        } else if (rv == 0 && record.db == DB_DIR) {
            rv = derive_name(im, record.key, text, size);
        }
        if (rv == 0) {
            rv = import_put(im, record.db, record.key, record.value);
        }
    }
    return rv;
}

/* --- what is derived from images ------------------------------------------------------------ */

static int collect_member(void *arg, struct kv_val key, struct kv_val value)
{
    json_t *member;
    int rv = record_parse(key, value, &member);
    if (rv != 0) {
        return rv;
    }
    return json_array_append_new(arg, member) == 0 ? 0 : TSR_ENOMEM;
}

static int members_of(struct writeset *w, const json_t *image, json_t *members)
{
    struct key prefix;
    key_of_member(&prefix, json_str_or(image, "id", ""), NULL);
    return writeset_scan(w, DB_MEMBER, &prefix, collect_member, members);
}

static int derive_indexes(struct import *im, const json_t *image)
{
    struct writeset *w = &im->scratch;
    struct index_keys keys = {0};
    json_t *members = json_array();
    if (members == NULL) {
        return TSR_ENOMEM;
    }
    w->txn = im->txn;
    writeset_reset(w);
    int rv = members_of(w, image, members);
    if (rv == 0) {
        rv = index_keys_of(w, image, members, &keys);
    }
    for (size_t i = 0; i < keys.count && rv == 0; i++) {
        rv = sorter_add(im->derived,
                        &(struct sorter_entry){.db = keys.items[i].db, .key = keys.items[i].key});
    }
    json_decref(members);
    return rv;
}

static int import_image(struct import *im, const json_t *image)
{
    const char *id = json_str(image, "id");
    if (id == NULL || strlen(id) != META_IMAGE_ID_SIZE) {
        return TSR_ECORRUPT;
    }
    int rv = derive_indexes(im, image);
    if (rv == 0) {
        rv = usage_count(im->kv, im->txn, image);
    }
    return rv == 0 ? import_room(im, COUNT_COST) : rv;
}

/* Parses only what index.c and usage.c need from an image, because the rest costs time. */
static int parse_image(struct kv_val key, struct kv_val value, json_t **out)
{
    static const char *const members[] = {
        "container_format",
        "created_at",
        "deleted",
        "disk_format",
        "id",
        "manifest",
        "map",
        "mirror",
        "name",
        "os_hidden",
        "owner",
        "session",
        "size",
        "staged",
        "status",
        "tags",
        "updated_at",
        "visibility",
        NULL,
    };
    const char *text;
    size_t size;
    int rv = record_decode(key, value, &text, &size);
    *out = rv == 0 ? json_parse_members(text, size, members) : NULL;
    return rv == 0 && *out == NULL ? TSR_ECORRUPT : rv;
}

/* Reads up to IMAGES_AT_ONCE images after @after into @images, because the cursor must be closed
 * before we write. */
static int next_images(struct import *im, struct key *after, json_t *images)
{
    struct kv_cursor *cursor;
    struct kv_val key = key_val(after), value;
    int rv = kv_cursor_open(im->kv, im->txn, DB_IMAGE, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(im->kv, cursor, after->size == 0 ? KV_FIRST : KV_GE, &key, &value);
    while (rv == 0 && json_array_size(images) < IMAGES_AT_ONCE) {
        json_t *image;
        rv = parse_image(key, value, &image);
        if (rv == 0 && json_array_append_new(images, image) != 0) {
            rv = TSR_ENOMEM;
        }
        if (rv == 0) {
            key_init(after);
            key_bytes(after, key.data, key.size);
            key_byte(after, 0);
            rv = kv_cursor_move(im->kv, cursor, KV_NEXT, &key, &value);
        }
    }
    kv_cursor_close(im->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int import_images(struct import *im)
{
    struct key after;
    int rv = 0;
    size_t n = 1;
    key_init(&after);
    while (rv == 0 && n > 0) {
        json_t *images = json_array();
        if (images == NULL) {
            return TSR_ENOMEM;
        }
        rv = next_images(im, &after, images);
        n = json_array_size(images);
        for (size_t i = 0; i < n && rv == 0; i++) {
            rv = import_image(im, json_array_get(images, i));
        }
        json_decref(images);
    }
    return rv;
}

static int import_derived(struct import *im)
{
    struct sorter_entry entry;
    int rv = 0;
    while (rv == 0 && (rv = sorter_next(im->derived, &entry)) == 1) {
        rv = import_put(im, entry.db, entry.key, entry.value);
    }
    return rv;
}

/* --- the whole store -------------------------------------------------------------------------- */

static int import_end(struct import *im, const struct fsm_point *at)
{
    struct store_point point = {.at = *at};
    bool any;
    int rv = task_order_build(im->kv, im->txn, &any);
    rv = rv == 0 ? uploads_build(im->kv, im->txn, &any) : rv;
    rv = rv == 0 ? store_ring_write(im->kv, im->txn, at) : rv;
    if (rv == 0) {
        rv = store_point_write(im->kv, im->txn, &point);
    }
    return rv == 0 ? import_commit(im) : rv;
}

static int import_format(struct import *im)
{
    int format = 0;
    int rv = usage_format(im->kv, im->txn, &format);
    if (rv == 0 && format != META_FORMAT) {
        rv = store_version_write(im->kv, im->txn, format);
    }
    return rv == 0 ? meta_keep_mark(im->meta, im->txn) : rv;
}

static int import_store(struct import *im, struct stream_reader *s, struct fsm_point *at)
{
    struct store_point point = {.importing = true};
    int rv = kv_begin(im->kv, true, &im->txn);
    if (rv == 0) {
        rv = store_format(im->kv, im->txn);
    }
    if (rv == 0) {
        rv = meta_keep_mark(im->meta, im->txn);
    }
    if (rv == 0) {
        rv = store_point_write(im->kv, im->txn, &point);
    }
    if (rv == 0) {
        rv = import_records(im, s, at);
    }
    if (rv == 0) {
        rv = import_images(im);
    }
    if (rv == 0) {
        rv = import_derived(im);
    }
    if (rv == 0) {
        rv = import_format(im);
    }
    if (rv == 0) {
        rv = import_end(im, at);
    }
    kv_abort(im->kv, im->txn);
    return rv == 0 ? kv_sync(im->kv) : rv;
}

static int import_verified(struct meta *m, struct fs *fs, const char *path, struct stream_reader *s,
                           struct fsm_point *at)
{
    struct import im = {.meta = m, .kv = m->kv};
    char order[PATH_ROOM];
    int n = snprintf(order, sizeof(order), "%s.order", path);
    int rv = n < (int)sizeof(order) ? sorter_new(fs, order, m->run_bytes, &im.derived) : TSR_EINVAL;
    if (rv == 0) {
        writeset_init(&im.scratch, im.kv, NULL);
        rv = import_store(&im, s, at);
        writeset_free(&im.scratch);
        m->broken = rv != 0 && (im.committed || m->broken);
    }
    sorter_free(im.derived);
    return rv;
}

int meta_import_file(struct fsm *fsm, struct fs *fs, const char *path, struct fsm_point *out)
{
    struct meta *m = meta_of(fsm);
    struct stream_reader *s = NULL;
    struct fsm_point at = {0};
    int rv = stream_open(fs, path, &s);
    if (rv == 0) {
        rv = stream_verify(s);
    }
    if (rv == 0) {
        rv = import_verified(m, fs, path, s, &at);
    }
    stream_close(s);
    if (rv != 0) {
        log_error("meta", "the snapshot cannot be imported: %s", err_text(rv));
        return rv;
    }
    m->at = at;
    atomic_store(&m->applied, at.index);
    *out = at;
    meta_watch_notify(m, META_ALL_KINDS, &(struct manifest_list){.all = true});
    return 0;
}
