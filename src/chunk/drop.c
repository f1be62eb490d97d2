/* Dropping a manifest. chunks.c explains the order of the steps, and why no crash loses data. */
#include "chunk/chunks.h"

#include "chunk/claim_files.h"
#include "tessera/base/log.h"

static atomic_uint *held(struct chunks *c, const struct chunk_id *id)
{
    return &c->held[(id->bytes[0] << 8 | id->bytes[1]) % CHUNK_HELD];
}

void chunk_manifest_hold(struct chunks *c, const struct chunk_id *id)
{
    atomic_fetch_add(held(c, id), 1);
}

void chunk_manifest_release(struct chunks *c, const struct chunk_id *id)
{
    atomic_fetch_sub(held(c, id), 1);
}

/* Whether a session, an upload in pieces, or a download needs the manifest. A check of the index
 * needs them all. */
static bool manifest_needed(struct chunks *c, const struct chunk_id *id,
                            const struct manifest_row *row)
{
    return chunks_checking(c) || row->reserved > 0 || row->pieces > 0 ||
           atomic_load(held(c, id)) > 0;
}

REQ_TYPE(manifest_mark)

static int mark_step(struct chunk_req *req, void *txn)
{
    struct chunk_manifest_mark *mark = manifest_mark_of(req);
    struct index ix = index_of(req->chunks, txn);
    struct manifest_row row;
    int rv = index_manifest_get(&ix, &mark->id, &row);
    if (rv == TSR_ENOENT || (rv == 0 && row.state != ROW_NORMAL)) {
        req->status = TSR_ENOENT;
        return 0;
    }
    if (rv != 0) {
        return rv;
    }
    if (manifest_needed(req->chunks, &mark->id, &row)) {
        req->status = TSR_EBUSY;
        return 0;
    }
    bool any = false;
    rv = claims_take_over(&ix, &mark->id, &mark->on_disks, &any);
    if (rv != 0) {
        return rv;
    }
    return map_put(&req->chunks->marks, mark->id.bytes, 32, req->chunks);
}

static void mark_then(struct chunk_req *req)
{
    buf_free(&manifest_mark_of(req)->on_disks);
    req_finish(req, req->status);
}

static void mark_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_manifest_mark *mark = manifest_mark_of(req);
    mark->on_disks = (struct buf){0};
    req->status = claim_files_read(req->chunks, &mark->id, &mark->on_disks);
    if (req->status != 0) {
        mark_then(req);
        return;
    }
    index_step(req, mark_step, mark_then);
}

void chunk_manifest_mark(struct chunks *c, struct chunk_manifest_mark *req)
{
    if (manifest_mark_begin(c, req)) {
        disk_step(&req->base, mark_run);
    }
}

REQ_TYPE(manifest_drop)

static int drop_mark_step(struct chunk_req *req, void *txn)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    struct manifest_row row;
    int rv = index_manifest_get(&ix, &drop->id, &row);
    if (rv == TSR_ENOENT || (rv == 0 && row.state != ROW_NORMAL)) {
        req->status = TSR_ENOENT;
        return 0;
    }
    if (rv != 0) {
        return rv;
    }
    if (manifest_needed(c, &drop->id, &row) ||
        (drop->if_marked && map_get(&c->marks, drop->id.bytes, 32) == NULL)) {
        req->status = TSR_EBUSY;
        return 0;
    }
    c->sync_wanted = true; /* a manifest that is gone without this mark counts as lost */
    row.state = ROW_DELETING;
    rv = index_manifest_put(&ix, &drop->id, &row);
    if (rv != 0) {
        return rv;
    }
    rv = map_put(&c->dropping, drop->id.bytes, 32, c);
    drop->begun = rv == 0;
    return rv;
}

static int drop_commit_step(struct chunk_req *req, void *txn)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    tsr_assert(drop->begun);
    map_del(&c->marks, drop->id.bytes, 32);
    int rv = index_unref_all(&ix, &drop->manifest, drop->reason);
    if (rv != 0) {
        return rv;
    }
    rv = index_manifest_del(&ix, &drop->id);
    if (rv != 0) {
        return rv;
    }
    /* The claims explain a manifest that returns, with a disk that is away or after a failed sync.
     */
    if (!chunks_see_all_disks(c) || req->cause != 0) {
        return 0;
    }
    return claims_clear(&ix, &drop->id);
}

static void drop_over(struct chunk_req *req)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    map_del(&req->chunks->dropping, drop->id.bytes, 32);
    index_unpark(req->chunks);
}

static void drop_end_then(struct chunk_req *req)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    if (req->status != 0) {
        atomic_store(&req->chunks->untidy, true);
    }
    manifest_free(&drop->manifest);
    drop_over(req);
    req_finish(req, req->status);
}

/* The disk refused the drop, so the replica is as it was before. */
static int drop_undo_step(struct chunk_req *req, void *txn)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    struct index ix = index_of(req->chunks, txn);
    struct manifest_row row;
    int rv = index_manifest_get(&ix, &drop->id, &row);
    if (rv != 0) {
        return rv;
    }
    row.state = ROW_NORMAL;
    return index_manifest_put(&ix, &drop->id, &row);
}

static void drop_undo_then(struct chunk_req *req)
{
    if (req->status != 0) {
        atomic_store(&req->chunks->untidy, true);
    }
    drop_over(req);
    req_finish(req, req->cause);
}

/* A manifest that can no longer be read (ENOENT, ECORRUPT) does not tell its references. They stay
 * until the next start counts them again from the remaining manifests. */
static int discard_manifest(struct chunk_req *req)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    struct chunk_store *store = req->chunks->store;
    int rv = manifest_load(req->chunks, &drop->id, &drop->manifest);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT || rv == TSR_EIO) {
        log_warn("chunk", "dropping an unreadable manifest: its chunks stay until the next start");
        atomic_store(&req->chunks->untidy, true);
    } else if (rv != 0) {
        return rv;
    }
    int64_t due_s = collect_due_s(req->chunks, drop->reason == DROP_DELETED);
    rv = drop->reason == DROP_SURPLUS ? trash_end_keep_claims(req->chunks, &drop->id, due_s) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = store->ops->discard(store, CHUNK_MANIFEST, &drop->id, due_s);
    if (rv != 0 && rv != TSR_ENOENT) {
        claim_files_remove(req->chunks, &drop->id, due_s);
        return rv;
    }
    rv = store->ops->sync(store, CHUNK_MANIFEST, &drop->id, 1);
    if (rv != 0) { /* the file may or may not come back, so the next start decides */
        atomic_store(&req->chunks->untidy, true);
        manifest_free(&drop->manifest);
        req->cause = rv;
    }
    return 0;
}

static void drop_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    tsr_assert(drop->begun); /* else the manifest would count as lost after a crash */
    int rv = discard_manifest(req);
    if (rv != 0) {
        manifest_free(&drop->manifest);
        req->cause = rv;
        index_step(req, drop_undo_step, drop_undo_then);
        return;
    }
    claim_files_remove(req->chunks, &drop->id, CLAIMS_OF_REPLICA);
    index_step(req, drop_commit_step, drop_end_then);
}

static void drop_then(struct chunk_req *req)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    if (req->status != 0) {
        if (drop->begun) { /* the row was marked, but the commit failed */
            drop_over(req);
        }
        req_finish(req, req->status);
        return;
    }
    disk_step(req, drop_run);
}

void chunk_manifest_drop(struct chunks *c, struct chunk_manifest_drop *req)
{
    if (manifest_drop_begin(c, req)) {
        req->manifest = (struct manifest){0};
        req->begun = false;
        index_step(&req->base, drop_mark_step, drop_then);
    }
}
