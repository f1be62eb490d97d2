#include "tessera/chunk/need.h"

#include "chunk/chunks.h"

enum { READ_MS = 1000, READS_MAX = 64 };

REQ_TYPE(need)

/* An unexplained chunk may belong to an image whose manifest is damaged. */
static int is_referred_to(struct index *ix, enum chunk_kind kind, const struct chunk_id *id,
                          bool *out)
{
    struct chunk_row chunk = {0};
    struct manifest_row manifest;
    int rv = kind == CHUNK_DATA ? index_chunk_get(ix, id, &chunk)
                                : index_manifest_get(ix, id, &manifest);
    *out = rv == 0 && (kind == CHUNK_DATA ? chunk.refs > 0 || (chunk.flags & CHUNK_UNEXPLAINED)
                                          : manifest.state == ROW_NORMAL);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int look_up(struct chunks *c, struct chunk_need *need)
{
    struct kv_txn *txn;
    if (atomic_load(&c->index_waits)) {
        return TSR_ENOSPC; /* the old rows do not prove that nothing needs a chunk */
    }
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    for (size_t i = 0; rv == 0 && i < need->count; i++) {
        bool referred;
        rv = is_referred_to(&ix, need->entries[i].kind, &need->entries[i].id, &referred);
        need->answers[i] = referred ? NEED_UNKNOWN : NEED_NONE;
    }
    kv_abort(c->index, txn);
    return rv;
}

static int read_chunk(struct chunks *c, const struct chunk_id *id, bool *lost_out)
{
    int rv = chunk_look(c, id, true);
    return rv == TSR_ECORRUPT || rv == TSR_ENOENT ? chunk_count_copy(c, id, lost_out) : rv;
}

static int read_manifest(struct chunks *c, const struct chunk_id *id)
{
    struct manifest m = {0};
    int rv = manifest_note_loss(c, id, manifest_read(c, id, &m));
    manifest_free(&m);
    return rv == 0 ? c->store->ops->has(c->store, CHUNK_MANIFEST, id) : rv;
}

static int lost_step(struct chunk_req *req, void *txn)
{
    struct chunk_need *need = need_of(req);
    struct index ix = index_of(req->chunks, txn);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < need->count; i++) {
        if (need->answers[i] == NEED_LACKS && need->entries[i].kind == CHUNK_DATA) {
            rv = index_chunk_lost(&ix, &need->entries[i].id, true);
        }
    }
    return rv;
}

static void lost_then(struct chunk_req *req)
{
    atomic_fetch_add(&req->chunks->losses, 1);
    req_finish(req, req->status);
}

static void need_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_need *need = need_of(req);
    struct chunks *c = req->chunks;
    uint64_t end_ms = loop_now_ms(c->loop) + READ_MS;
    unsigned reads = 0;
    bool lost = false;
    need->partial = !chunks_see_all_disks(c) || survey_is_behind(c);
    int rv = look_up(c, need);
    for (size_t i = 0; rv == 0 && i < need->count && reads < READS_MAX; i++) {
        if (need->answers[i] == NEED_NONE) {
            continue;
        }
        const struct chunk_id *id = &need->entries[i].id;
        int read =
            need->entries[i].kind == CHUNK_DATA ? read_chunk(c, id, &lost) : read_manifest(c, id);
        need->answers[i] = read == 0 ? NEED_HAS : NEED_LACKS;
        reads = loop_now_ms(c->loop) < end_ms ? reads + (read == 0) : READS_MAX;
    }
    if (lost) {
        index_step(req, lost_step, lost_then);
        return;
    }
    req_finish(req, rv);
}

void chunk_need(struct chunks *c, struct chunk_need *req)
{
    if (need_begin(c, req)) {
        disk_step(&req->base, need_run);
    }
}
