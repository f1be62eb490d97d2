#include "meta/view.h"

#include <stdlib.h>
#include <string.h>

#include "meta/index.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/manifests.h"

int meta_report_damage(struct meta *m, unsigned db)
{
    uint64_t n = atomic_fetch_add(&m->damaged, 1) + 1;
    if ((n & (n - 1)) == 0) { /* logs the 1st, 2nd, 4th, 8th ... time, to limit the lines */
        log_error("meta", "damaged record in database %s (damaged=%llu)", meta_databases[db],
                  (unsigned long long)n);
    }
    return TSR_ECORRUPT;
}

int meta_view_open(struct meta *m, struct meta_view **out)
{
    struct meta_view *v = malloc(sizeof(*v));
    struct store_point point;
    if (v == NULL) {
        return TSR_ENOMEM;
    }
    /* This comes before the transaction, which may then contain more than this number stands for,
     * but never less. */
    *v = (struct meta_view){.meta = m, .directory = atomic_load(&m->directory)};
    v->pending = pending_ref(m); /* what is no longer pending is in the transaction */
    int rv = kv_begin(m->kv, false, &v->txn);
    if (rv != 0) {
        json_decref(v->pending);
        free(v);
        return rv;
    }
    rv = store_point_read(m->kv, v->txn, &point);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT) {
        rv = meta_report_damage(m, DB_META);
    } else if (rv == 0 && point.importing) {
        rv = TSR_EUNAVAILABLE; /* half of a snapshot is not a valid state */
    }
    if (rv != 0) {
        meta_view_close(v);
        return rv;
    }
    v->index = point.at.index;
    *out = v;
    return 0;
}

void meta_view_close(struct meta_view *v)
{
    if (v != NULL) {
        kv_abort(v->meta->kv, v->txn);
        json_decref(v->pending);
        free(v);
    }
}

uint64_t meta_view_index(struct meta_view *v)
{
    return v->index;
}

uint64_t meta_view_directory(struct meta_view *v)
{
    return v->directory;
}

int view_parse(struct meta_view *v, unsigned db, struct kv_val key, struct kv_val value,
               json_t **out)
{
    int rv = record_parse(key, value, out);
    return rv == TSR_ECORRUPT ? meta_report_damage(v->meta, db) : rv;
}

int view_get(struct meta_view *v, unsigned db, const struct key *key, json_t **out)
{
    struct kv_val value;
    if (key->size == 0) {
        return TSR_ENOENT;
    }
    int rv = kv_get(v->meta->kv, v->txn, db, key_val(key), &value);
    return rv == 0 ? view_parse(v, db, key_val(key), value, out) : rv;
}

int view_text(struct meta_view *v, unsigned db, const struct key *key, struct meta_text *out)
{
    struct kv_val value;
    int rv = kv_get(v->meta->kv, v->txn, db, key_val(key), &value);
    if (rv == 0 && record_decode(key_val(key), value, &out->text, &out->size) != 0) {
        rv = meta_report_damage(v->meta, db);
    }
    return rv;
}

/* Parses each record from @from on while its key starts with @prefix, and at most @max. @from must
 * start with the prefix. */
static int walk(struct meta_view *v, unsigned db, const struct key *prefix, const struct key *from,
                size_t max, json_t **array_out)
{
    struct kv_cursor *cursor;
    struct kv_val key = key_val(from), value;
    json_t *array = json_array(), *record;
    if (array == NULL) {
        return TSR_ENOMEM;
    }
    int rv = kv_cursor_open(v->meta->kv, v->txn, db, &cursor);
    if (rv != 0) {
        json_decref(array);
        return rv;
    }
    rv = kv_cursor_move(v->meta->kv, cursor, from->size == 0 ? KV_FIRST : KV_GE, &key, &value);
    while (rv == 0 && json_array_size(array) < max && val_starts(key, prefix)) {
        rv = view_parse(v, db, key, value, &record);
        if (rv == 0 && json_array_append_new(array, record) != 0) {
            rv = TSR_ENOMEM;
        }
        if (rv == 0) {
            rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    if (rv != 0 && rv != TSR_ENOENT) {
        json_decref(array);
        return rv;
    }
    *array_out = array;
    return 0;
}

static int walk_all(struct meta_view *v, unsigned db, const struct key *prefix, json_t **array_out)
{
    return walk(v, db, prefix, prefix, SIZE_MAX, array_out);
}

/* --- images and members --------------------------------------------------------------------- */

static bool image_key(struct key *key, const char *id)
{
    if (id == NULL || strlen(id) != META_IMAGE_ID_SIZE) {
        return false;
    }
    key_of_text(key, id);
    return true;
}

int view_check_live(struct meta_view *v, const struct key *id)
{
    struct key key;
    struct kv_val value;
    index_deleted_bucket(&key, NULL);
    key_bytes(&key, id->data, id->size);
    int rv = kv_get(v->meta->kv, v->txn, DB_INDEX + SORT_ID, key_val(&key), &value);
    return rv == TSR_ENOENT ? 0 : rv == 0 ? TSR_ENOENT : rv;
}

int meta_image_get(struct meta_view *v, const char *id, json_t **out)
{
    struct key key;
    int rv = image_key(&key, id) ? view_check_live(v, &key) : TSR_ENOENT;
    return rv != 0 ? rv : view_get(v, DB_IMAGE, &key, out);
}

int meta_image_text(struct meta_view *v, const char *id, struct meta_text *out)
{
    struct key key;
    int rv = image_key(&key, id) ? view_check_live(v, &key) : TSR_ENOENT;
    return rv != 0 ? rv : view_text(v, DB_IMAGE, &key, out);
}

bool meta_image_deleted(struct meta_view *v, const char *id)
{
    struct key key;
    struct kv_val value;
    return image_key(&key, id) &&
           kv_get(v->meta->kv, v->txn, DB_TOMBSTONE, key_val(&key), &value) == 0;
}

int meta_manifest_ids(struct meta_view *v, const char *manifest_hex,
                      bool (*cb)(void *arg, const char *id), void *arg)
{
    struct kv_cursor *cursor;
    struct key prefix;
    struct kv_val key, value;
    char id[64];
    if (manifest_hex == NULL || strlen(manifest_hex) != 64) {
        return 0;
    }
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_MANIFEST, &cursor);
    if (rv != 0) {
        return rv;
    }
    key_of_manifest(&prefix, manifest_hex, "");
    key = key_val(&prefix);
    rv = kv_cursor_move(v->meta->kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && val_starts(key, &prefix)) {
        size_t size = key.size - prefix.size;
        if (size >= sizeof(id)) {
            rv = meta_report_damage(v->meta, DB_MANIFEST);
            break;
        }
        memcpy(id, (const char *)key.data + prefix.size, size);
        id[size] = '\0';
        if (!cb(arg, id)) {
            break;
        }
        rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

struct manifest_scan {
    struct meta_view *view;
    bool (*cb)(void *arg, const struct meta_text *record);
    void *arg;
    int status;
};

static bool read_indexed(void *arg, const char *id)
{
    struct manifest_scan *scan = arg;
    struct meta *meta = scan->view->meta;
    struct kv_val key = {id, strlen(id)}, value;
    struct meta_text text;
    int rv = kv_get(meta->kv, scan->view->txn, DB_IMAGE, key, &value);
    if (rv == TSR_ENOENT || (rv == 0 && record_decode(key, value, &text.text, &text.size) != 0)) {
        rv = meta_report_damage(meta, rv == 0 ? DB_IMAGE : DB_MANIFEST);
    }
    scan->status = rv;
    return rv == 0 && scan->cb(scan->arg, &text);
}

int meta_manifest_scan(struct meta_view *v, const char *manifest_hex,
                       bool (*cb)(void *arg, const struct meta_text *record), void *arg)
{
    struct manifest_scan scan = {.view = v, .cb = cb, .arg = arg};
    int rv = meta_manifest_ids(v, manifest_hex, read_indexed, &scan);
    return rv != 0 ? rv : scan.status;
}

/* Where a walk continues. */
static int walk_from(struct key *from, const char after[64])
{
    key_init(from);
    size_t size = strnlen(after, 64);
    if (size >= 64) {
        return TSR_EINVAL;
    }
    if (size > 0) {
        key_bytes(from, after, size);
        key_byte(from, 0); /* the next possible key */
    }
    return 0;
}

int meta_image_walk(struct meta_view *v, char after[64], size_t max, json_t **array_out)
{
    struct key all, from;
    key_init(&all);
    int rv = walk_from(&from, after);
    if (rv == 0) {
        rv = walk(v, DB_IMAGE, &all, &from, max, array_out);
    }
    size_t n = rv == 0 ? json_array_size(*array_out) : 0;
    if (n > 0) {
        (void)str_copy(after, 64, json_str_or(json_array_get(*array_out, n - 1), "id", ""));
    }
    return rv;
}

int meta_image_scan(struct meta_view *v, char after[64], size_t max,
                    bool (*cb)(void *arg, const struct meta_text *record), void *arg,
                    size_t *count_out)
{
    struct kv_cursor *cursor;
    struct kv_val key, value;
    struct meta_text text;
    struct key from;
    bool more = true;
    *count_out = 0;
    int rv = walk_from(&from, after);
    if (rv == 0) {
        rv = kv_cursor_open(v->meta->kv, v->txn, DB_IMAGE, &cursor);
    }
    if (rv != 0) {
        return rv;
    }
    key = key_val(&from);
    rv = kv_cursor_move(v->meta->kv, cursor, from.size == 0 ? KV_FIRST : KV_GE, &key, &value);
    while (rv == 0 && more && *count_out < max) {
        if (key.size >= 64 || record_decode(key, value, &text.text, &text.size) != 0) {
            rv = meta_report_damage(v->meta, DB_IMAGE);
            break;
        }
        memcpy(after, key.data, key.size);
        after[key.size] = '\0';
        (*count_out)++;
        more = cb(arg, &text);
        rv = more ? kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value) : 0;
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

int meta_member_get(struct meta_view *v, const char *image_id, const char *project, json_t **out)
{
    struct key key;
    if (!image_key(&key, image_id) || project == NULL || *project == 0) {
        return TSR_ENOENT;
    }
    key_of_member(&key, image_id, project);
    return view_get(v, DB_MEMBER, &key, out);
}

int meta_member_list(struct meta_view *v, const char *image_id, json_t **array_out)
{
    struct key prefix;
    if (!image_key(&prefix, image_id)) {
        *array_out = json_array();
        return *array_out == NULL ? TSR_ENOMEM : 0;
    }
    key_of_member(&prefix, image_id, NULL);
    return walk_all(v, DB_MEMBER, &prefix, array_out);
}

/* --- cluster -------------------------------------------------------------------------------- */

int meta_host_get(struct meta_view *v, uint64_t id, json_t **out)
{
    struct key key;
    key_of_number(&key, id);
    return view_get(v, DB_HOST, &key, out);
}

int meta_host_list(struct meta_view *v, json_t **array_out)
{
    struct key all;
    key_init(&all);
    return walk_all(v, DB_HOST, &all, array_out);
}

int meta_endpoint_get(struct meta_view *v, json_t **out)
{
    struct key key;
    key_of_text(&key, "endpoint");
    return view_get(v, DB_ENDPOINT, &key, out);
}

int meta_cluster_get(struct meta_view *v, json_t **out)
{
    struct key key;
    key_of_text(&key, "cluster");
    return view_get(v, DB_CLUSTER, &key, out);
}

int meta_setting_get(struct meta_view *v, const char *name, json_t **out)
{
    struct key key;
    json_t *record;
    if (name == NULL || strlen(name) > SETTING_NAME_MAX) {
        return TSR_ENOENT;
    }
    key_of_text(&key, name);
    int rv = view_get(v, DB_SETTING, &key, &record);
    if (rv == 0) {
        *out = json_incref(json_object_get(record, "value"));
        json_decref(record);
        rv = *out == NULL ? meta_report_damage(v->meta, DB_SETTING) : 0;
    }
    return rv;
}

/* --- directory ------------------------------------------------------------------------------ */

int meta_dir_get(struct meta_view *v, enum dir_kind kind, const char *id, json_t **out)
{
    struct key key;
    if (kind == DIR_UNKNOWN || id == NULL || strlen(id) > DIR_ID_MAX) {
        return TSR_ENOENT;
    }
    key_of_dir(&key, dir_kind_name(kind), id);
    return view_get(v, DB_DIR, &key, out);
}

int meta_dir_find(struct meta_view *v, enum dir_kind kind, const char *domain, const char *name,
                  json_t **out)
{
    struct key key;
    struct kv_val value;
    const char *text;
    size_t size;
    char id[DIR_ID_MAX + 1];
    if (kind == DIR_UNKNOWN || name == NULL) {
        return TSR_ENOENT;
    }
    key_of_dir_name(&key, dir_kind_name(kind), domain == NULL ? "" : domain, name);
    int rv = kv_get(v->meta->kv, v->txn, DB_DIR_NAME, key_val(&key), &value);
    if (rv != 0) {
        return rv;
    }
    rv = record_decode(key_val(&key), value, &text, &size);
    if (rv != 0 || size > DIR_ID_MAX) {
        return meta_report_damage(v->meta, DB_DIR_NAME);
    }
    memcpy(id, text, size);
    id[size] = 0;
    rv = meta_dir_get(v, kind, id, out);
    return rv == TSR_ENOENT ? meta_report_damage(v->meta, DB_DIR_NAME) : rv;
}

int meta_dir_list(struct meta_view *v, enum dir_kind kind, const char *prefix, const char *after,
                  size_t limit, json_t **array_out)
{
    struct key start, from;
    if (kind == DIR_UNKNOWN || (prefix != NULL && strlen(prefix) > DIR_ID_MAX) ||
        (after != NULL && strlen(after) > DIR_ID_MAX)) {
        return TSR_EINVAL;
    }
    key_of_dir(&start, dir_kind_name(kind), prefix == NULL ? "" : prefix);
    from = start;
    if (after != NULL && *after != 0) {
        struct key next;
        key_of_dir(&next, dir_kind_name(kind), after);
        key_byte(&next, 0);
        if (bytes_compare(next.data, next.size, from.data, from.size) > 0) {
            from = next;
        }
    }
    return walk(v, DB_DIR, &start, &from, limit, array_out);
}
