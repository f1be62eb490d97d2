#include <stdlib.h>
#include <string.h>

#include "meta/index.h"
#include "meta/internal.h"
#include "meta/task_order.h"
#include "meta/uploads.h"
#include "meta/usage.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/meta/packed.h"

static int fsm_point(struct fsm *fsm, struct fsm_point *out)
{
    return meta_point(meta_of(fsm), out);
}

static int fsm_sync(struct fsm *fsm)
{
    return kv_sync(meta_of(fsm)->kv);
}

static const struct fsm_ops ops = {
    .apply = meta_apply,
    .point = fsm_point,
    .sync = fsm_sync,
    .export_open = meta_export_open,
    .export_read = meta_export_read,
    .export_close = meta_export_close,
    .import_file = meta_import_file,
};

/* --- opening -------------------------------------------------------------------------------- */

/* Format 1 had no counters of projects, so count what is there. */
static int count_usage(struct kv *kv, struct kv_txn *txn)
{
    struct kv_cursor *cursor = NULL;
    struct kv_val key = {0}, value;
    int rv = kv_cursor_open(kv, txn, DB_IMAGE, &cursor);
    while (rv == 0 && (rv = kv_cursor_move(kv, cursor, KV_NEXT, &key, &value)) == 0) {
        json_t *image = NULL;
        rv = record_parse(key, value, &image);
        rv = rv == 0 ? usage_count(kv, txn, image) : rv;
        json_decref(image);
    }
    if (cursor != NULL) {
        kv_cursor_close(kv, cursor);
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static int drop_bucket(struct kv *kv, struct kv_txn *txn, unsigned db, const struct key *bucket)
{
    struct kv_cursor *cursor;
    struct kv_val key = key_val(bucket), value;
    int rv = kv_cursor_open(kv, txn, db, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(kv, cursor, KV_GE, &key, &value);
    while (rv == 0 && val_starts(key, bucket)) {
        struct key old; /* the store's key is only valid until the next write */
        key_init(&old);
        key_bytes(&old, key.data, key.size);
        rv = kv_del(kv, txn, db, key_val(&old));
        rv = rv == 0 ? kv_cursor_move(kv, cursor, KV_NEXT, &key, &value) : rv;
    }
    kv_cursor_close(kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

/* Formats 1 and 2 had every image once more in each index, in the bucket `a`. */
static int drop_buckets_of_all(struct kv *kv, struct kv_txn *txn)
{
    int rv = 0;
    for (unsigned i = 0; i < 2 * SORT_COUNT && rv == 0; i++) {
        struct key bucket;
        index_bucket(&bucket, i % 2 != 0, 'a', NULL, NULL);
        rv = drop_bucket(kv, txn, DB_INDEX + i / 2, &bucket);
    }
    return rv;
}

static int migrate(struct kv *kv, struct kv_txn *txn, int64_t format, struct err *err)
{
    log_info("meta", "bringing the store from format %lld to %d", (long long)format, META_FORMAT);
    int rv = format == 1 ? count_usage(kv, txn) : 0;
    rv = rv == 0 ? drop_buckets_of_all(kv, txn) : rv;
    rv = rv == 0 ? store_version_write(kv, txn, META_FORMAT) : rv;
    return rv == 0 ? 0
                   : err_set(err, rv, "the metadata store of format %lld cannot be read",
                             (long long)format);
}

static int read_format(struct kv *kv, struct kv_txn *txn, int64_t *out)
{
    struct key key;
    struct kv_val value;
    json_auto_t *version = NULL;
    key_of_text(&key, "version");
    int rv = kv_get(kv, txn, DB_META, key_val(&key), &value);
    if (rv == 0) {
        rv = record_parse(key_val(&key), value, &version);
    }
    *out = json_int(version, "format", 0);
    return rv;
}

/* What a start finds in the store. */
struct found {
    struct fsm_point at;
    bool fresh;    /* it must be formatted, because it is new or an import did not end */
    bool migrated; /* it was upgraded to this format, and the transaction must be committed */
    int mark;      /* as in struct meta */
};

static int check_version(struct kv *kv, struct kv_txn *txn, struct found *found, struct err *err)
{
    int64_t format;
    int rv = read_format(kv, txn, &format);
    if (rv == TSR_ENOENT) {
        return rv;
    }
    if (rv != 0) {
        return err_set(err, rv, "the metadata store's version cannot be read");
    }
    found->mark = format >= META_FORMAT_PACKED && format <= META_FORMAT_MAPS ? (int)format : 0;
    found->migrated = format == 1 || format == 2;
    if (found->migrated) {
        return migrate(kv, txn, format, err);
    }
    if (format < META_FORMAT || format > META_FORMAT_MAPS) {
        return err_set(err, TSR_ENOTSUP,
                       "the metadata store has format %lld, this program knows format %d",
                       (long long)format, META_FORMAT_MAPS);
    }
    return 0;
}

/* A store without a version must be empty. Otherwise it is not ours, or it is damaged. */
static int check_empty(struct kv *kv, struct kv_txn *txn, struct err *err)
{
    for (unsigned db = 0; db < DB_COUNT; db++) {
        uint64_t n;
        int rv = kv_count(kv, txn, db, &n);
        if (rv != 0) {
            return err_set(err, rv, "the metadata store cannot be read");
        }
        if (n != 0) {
            return err_set(err, TSR_ECORRUPT, "the metadata store holds data but no version");
        }
    }
    return 0;
}

static int inspect(struct kv *kv, struct kv_txn *txn, struct found *found, struct err *err)
{
    struct store_point point;
    int rv = check_version(kv, txn, found, err);
    if (rv == TSR_ENOENT) {
        found->fresh = true;
        return check_empty(kv, txn, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = store_point_read(kv, txn, &point);
    if (rv != 0) {
        return err_set(err, rv == TSR_ENOENT ? TSR_ECORRUPT : rv,
                       "the metadata store's position cannot be read");
    }
    if (point.importing) {
        log_warn("meta", "a snapshot was not received whole; starting with an empty store");
        found->fresh = true;
        return 0;
    }
    found->at = point.at;
    return 0;
}

static int open_store(struct kv *kv, struct found *found, struct err *err)
{
    struct kv_txn *txn;
    int rv = kv_begin(kv, true, &txn);
    if (rv != 0) {
        return err_set(err, rv, "the metadata store cannot be opened: %s", err_text(rv));
    }
    rv = inspect(kv, txn, found, err);
    if (rv != 0 || (!found->fresh && !found->migrated)) {
        kv_abort(kv, txn);
        return rv;
    }
    rv = found->fresh ? store_format(kv, txn) : 0;
    if (rv == 0 && found->mark != 0) {
        rv = store_version_write(kv, txn, found->mark);
    }
    if (rv == 0) {
        rv = kv_commit(kv, txn);
    } else {
        kv_abort(kv, txn);
    }
    return rv == 0 ? 0 : err_set(err, rv, "the metadata store cannot be written: %s", err_text(rv));
}

/* Makes an index that belongs to this host alone. Older programs did not have it, or did not keep
 * it up to date. A host with a full disk starts anyway. @lost: what it then does without. */
static int index_own(struct kv *kv, int (*build)(struct kv *kv, struct kv_txn *txn, bool *any_out),
                     const char *lost, struct err *err)
{
    struct kv_txn *txn;
    bool any = false;
    int rv = kv_begin(kv, true, &txn);
    if (rv == 0) {
        rv = build(kv, txn, &any);
        if (rv == 0 && any) {
            rv = kv_commit(kv, txn);
        } else {
            kv_abort(kv, txn);
        }
    }
    if (rv == TSR_ENOSPC) {
        log_warn("meta", "no room to %s until a start with room", lost);
        return 0;
    }
    return rv == 0 ? 0 : err_set(err, rv, "the store's indexes cannot be made: %s", err_text(rv));
}

static int index_all(struct kv *kv, struct err *err)
{
    int rv =
        index_own(kv, task_order_build, "order the tasks by age: lists of them are empty", err);
    return rv == 0 ? index_own(kv, uploads_build,
                               "list uploads in pieces by project: limits of projects may not "
                               "count them",
                               err)
                   : rv;
}

int meta_open(struct kv *kv, struct meta **out, struct err *err)
{
    struct found found = {0};
    int rv = open_store(kv, &found, err);
    rv = rv == 0 ? index_all(kv, err) : rv;
    struct meta *m = rv == 0 ? calloc(1, sizeof(*m)) : NULL;
    struct digest *digest = m == NULL ? NULL : digest_new(DIGEST_SHA256);
    if (digest == NULL) {
        free(m);
        kv_close(kv);
        return rv != 0 ? rv : err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
    }
    m->fsm.ops = &ops;
    m->run_bytes = META_RUN_BYTES;
    m->results_max = RESULT_WINDOW;
    m->deleted_max = DELETED_MAX;
    m->kv = kv;
    m->digest = digest;
    m->at = found.at;
    m->mark = found.mark;
    atomic_store(&m->applied, found.at.index);
    atomic_store(&m->directory, 1);
    list_init(&m->watches);
    event_buffer_init(&m->events);
    tsr_assert(pthread_mutex_init(&m->watch_lock, NULL) == 0);
    map_init(&m->lines);
    tsr_assert(pthread_mutex_init(&m->lines_lock, NULL) == 0);
    *out = m;
    return 0;
}

void meta_close(struct meta *m)
{
    if (m == NULL) {
        return;
    }
    tsr_assert(list_empty(&m->watches)); /* their owners are closed first */
    pthread_mutex_destroy(&m->watch_lock);
    map_free(&m->lines);
    pthread_mutex_destroy(&m->lines_lock);
    event_buffer_free(&m->events);
    json_decref(atomic_load(&m->pending));
    digest_free(m->digest);
    kv_close(m->kv);
    free(m);
}

int meta_keep_mark(struct meta *m, struct kv_txn *txn)
{
    bool maps = m->mark == META_FORMAT_MAPS;
    int rv = maps ? 0 : usage_needs_maps(m->kv, txn, &maps);
    m->mark = maps ? META_FORMAT_MAPS : m->mark;
    return rv == 0 && m->mark != 0 ? store_version_write(m->kv, txn, m->mark) : rv;
}

static int write_mark(struct kv *kv, int mark)
{
    struct kv_txn *txn;
    int rv = kv_begin(kv, true, &txn);
    if (rv != 0) {
        return rv;
    }
    rv = store_version_write(kv, txn, mark);
    if (rv != 0) {
        kv_abort(kv, txn);
        return rv;
    }
    return kv_commit(kv, txn);
}

int meta_mark_packed(struct meta *m)
{
    int mark = m->mark != 0 ? m->mark : META_FORMAT_PACKED;
    int rv = m->mark == META_FORMAT_PACKED ? 0 : write_mark(m->kv, mark);
    m->mark = rv == 0 ? mark : m->mark;
    return rv == 0 ? kv_sync(m->kv) : rv;
}

struct fsm *meta_fsm(struct meta *m)
{
    return &m->fsm;
}

void meta_attach(struct meta *m, struct consensus *consensus, struct loop *control)
{
    m->consensus = consensus;
    atomic_store(&m->control, control);
}

void meta_detach(struct meta *m)
{
    m->consensus = NULL; /* the loop stays, because it answers requests that are on their way */
}

/* --- where the store stands ----------------------------------------------------------------- */

int meta_point(struct meta *m, struct fsm_point *out)
{
    struct kv_txn *txn;
    struct store_point point;
    int rv = kv_begin(m->kv, false, &txn);
    if (rv != 0) {
        return rv;
    }
    rv = store_point_read(m->kv, txn, &point);
    kv_abort(m->kv, txn);
    if (rv != 0) {
        return rv == TSR_ENOENT || rv == TSR_ECORRUPT ? meta_report_damage(m, DB_META) : rv;
    }
    *out = point.importing ? (struct fsm_point){0} : point.at;
    return 0;
}

int meta_digest_at(struct meta *m, uint64_t index, uint8_t digest_out[FSM_DIGEST_SIZE])
{
    struct kv_txn *txn;
    int rv = kv_begin(m->kv, false, &txn);
    if (rv == 0) {
        rv = store_ring_read(m->kv, txn, index, digest_out);
        kv_abort(m->kv, txn);
    }
    return rv == TSR_ECORRUPT ? meta_report_damage(m, DB_RING) : rv;
}

uint64_t meta_damaged(struct meta *m)
{
    return atomic_load(&m->damaged);
}

int meta_space(struct meta *m, struct kv_stat *out)
{
    return kv_stat(m->kv, out);
}
