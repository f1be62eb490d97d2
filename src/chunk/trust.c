/* A start trusts the index if it was closed in order, belongs to this store, and has the same
 * manifests as the disks. Any other index is checked in the background (survey/survey.h).
 *
 * One of several disks may have been away, restored from a copy, or used by another host or an
 * older release. None of these would update a mark of ours. But the file system changes the times
 * of a directory whenever a file comes or goes. So closing stores a fingerprint of the identities
 * and directories of all disks, and a start must find the same one.
 *
 * If the index belongs to another store, because the wrong disk or none is mounted, the result is
 * an error and nothing changes. */
#include "chunk/trust.h"

#include <string.h>

#include "chunk/disks/set.h"
#include "chunk/survey/survey.h"

enum { FINGERPRINT_SIZE = 32 };

static int take_fingerprint(struct chunks *c, uint8_t out[FINGERPRINT_SIZE])
{
    struct chunk_store *stores[DISKS_MAX];
    struct buf state = {0};
    int rv = chunks_see_all_disks(c) ? 0 : TSR_EBUSY;
    for (size_t i = chunks_working_disks(c, stores); rv == 0 && i > 0; i--) {
        rv = file_store_describe(stores[i - 1], &state);
    }
    if (rv == 0) {
        digest_of(DIGEST_SHA256, state.data, state.size, out);
    }
    buf_free(&state);
    return rv;
}

static uint8_t clean_flag(const struct chunks *c)
{
    return chunks_several(c) ? INDEX_CLEAN_SEVERAL : INDEX_CLEAN;
}

/* Ends the transaction. Unless its work has failed with @rv, that and @clean become durable. */
static int commit_flag(struct chunks *c, struct index *ix, int rv, uint8_t clean)
{
    if (rv == 0) {
        rv = index_flag_put(ix, "clean", &clean, sizeof clean);
    }
    if (rv == 0) {
        rv = index_flag_put(ix, "store", c->store->uuid, sizeof c->store->uuid);
    }
    if (rv != 0) {
        kv_abort(c->index, ix->txn);
        return rv;
    }
    rv = kv_commit(c->index, ix->txn);
    return rv != 0 ? rv : kv_sync(c->index);
}

/* --- closing -------------------------------------------------------------------------------- */

int trust_close(struct chunks *c)
{
    uint8_t fingerprint[FINGERPRINT_SIZE] = {0};
    struct kv_txn *txn;
    if (c->untidy || c->index_waits || chunks_checking(c) || c->deleting.count > 0 ||
        c->dropping.count > 0) {
        return TSR_EBUSY;
    }
    int rv = chunks_several(c) ? take_fingerprint(c, fingerprint) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = kv_begin(c->index, true, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = index_flag_put(&ix, "disks", fingerprint, sizeof fingerprint);
    return commit_flag(c, &ix, rv, clean_flag(c));
}

REQ_TYPE(freeze)

/* Requests that are under way may still write files. A chunk has its row by then, and the next
 * start notices a manifest that has none. */
static void freeze_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    req->chunks->frozen = true;
    req_finish(req, trust_close(req->chunks));
}

void chunk_freeze(struct chunks *c, struct chunk_freeze *req)
{
    if (freeze_begin(c, req)) {
        req->base.work = (struct work){.run = freeze_run};
        pool_submit(c->options.index_pool, &req->base.work);
    }
}

/* --- opening -------------------------------------------------------------------------------- */

static int check_store(struct chunks *c, struct index *ix, struct err *err)
{
    static const uint8_t several[16]; /* a list of disks has no name, and checks each of them */
    uint8_t uuid[16];
    int rv = index_flag_get(ix, "store", uuid, sizeof uuid);
    if (rv == 0 && memcmp(uuid, c->store->uuid, sizeof uuid) != 0 &&
        memcmp(uuid, several, sizeof uuid) != 0 && !chunks_several(c)) {
        return err_set(
            err, TSR_ECORRUPT,
            "blobs/ in data_dir is not this host's image directory: mount its disk there, and "
            "start again. If that disk is lost for good, rename index/ in data_dir first: the host "
            "then fetches its images from the others");
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static bool has_rows(struct index *ix, enum index_db db, uint64_t expected)
{
    uint64_t count;
    return kv_count(ix->kv, ix->txn, db, &count) == 0 && count == expected;
}

static bool has_same_manifests(struct index *ix, const struct name_set *files)
{
    for (size_t i = 0; i < files->count; i++) {
        struct manifest_row row;
        if (index_manifest_get(ix, &files->ids[i], &row) != 0 || row.state != ROW_NORMAL) {
            return false;
        }
    }
    return has_rows(ix, DB_MANIFEST, files->count);
}

static bool has_same_disks(struct chunks *c, struct index *ix)
{
    uint8_t then[FINGERPRINT_SIZE], now[FINGERPRINT_SIZE];
    return index_flag_get(ix, "disks", then, sizeof then) == 0 && take_fingerprint(c, now) == 0 &&
           memcmp(then, now, sizeof now) == 0;
}

static int end_at_first(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    (void)arg;
    (void)kind;
    (void)id;
    (void)size;
    return TSR_EEXIST;
}

static bool is_new_host(struct chunks *c, struct index *ix)
{
    for (enum index_db db = 0; db < DB_COUNT; db++) {
        if (!has_rows(ix, db, 0)) {
            return false;
        }
    }
    return c->store->ops->each(c->store, end_at_first, NULL) == 0;
}

/* Why the index needs a check, or NULL. Whatever cannot be read is such a reason. */
static const char *find_doubt(struct chunks *c, struct index *ix, const struct name_set *manifests)
{
    uint8_t clean = 0;
    if (index_flag_get(ix, "clean", &clean, sizeof clean) != 0) {
        return is_new_host(c, ix) ? NULL : "it is new";
    }
    if (clean != clean_flag(c)) {
        return "it was not closed in order with these disks";
    }
    if (chunks_several(c) && !has_same_disks(c, ix)) {
        return "a disk is away, or has changed since the stop";
    }
    return has_same_manifests(ix, manifests) ? NULL : "the disks have other manifests";
}

static int list_manifests(struct chunks *c, struct name_set *out)
{
    struct name_set shard = {0};
    int rv = 0;
    for (unsigned n = 0; rv == 0 && n < SHARDS; n++) {
        rv = chunks_names(c, CHUNK_MANIFEST, n, &shard);
        for (size_t i = 0; rv == 0 && i < shard.count; i++) {
            rv = name_set_add(out, &shard.ids[i]);
        }
    }
    name_set_free(&shard);
    return rv;
}

static int judge(struct chunks *c, struct index *ix, struct err *err)
{
    struct name_set manifests = {0};
    int rv = check_store(c, ix, err);
    if (rv != 0) {
        return rv;
    }
    rv = list_manifests(c, &manifests);
    const char *doubt = rv == 0 ? find_doubt(c, ix, &manifests) : NULL;
    if (doubt != NULL) {
        rv = check_begin(c, ix, &manifests, doubt);
    }
    name_set_free(&manifests);
    return rv;
}

int trust_open(struct chunks *c, struct err *err)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, true, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    return commit_flag(c, &ix, judge(c, &ix, err), 0);
}
