#include "tessera/chunk/orphans.h"

#include <stdlib.h>
#include <string.h>

#include "chunk/chunk_file.h"
#include "chunk/chunks.h"
#include "chunk/claim_files.h"
#include "tessera/base/buf.h"

/* --- listing -------------------------------------------------------------------------------- */

REQ_TYPE(orphans_list)

static int gather(void *arg, struct kv_val key, struct kv_val val)
{
    (void)val;
    return key.size == sizeof(struct chunk_id) ? buf_append(arg, key.data, key.size) : TSR_ECORRUPT;
}

static int read_names(struct chunks *c, struct buf *out)
{
    struct kv_txn *txn;
    if (chunks_checking(c)) {
        return TSR_EAGAIN;
    }
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = index_walk(&ix, DB_ORPHAN, gather, out);
    kv_abort(c->index, txn);
    return rv;
}

/* False: the file cannot be opened. */
static bool look_at(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id,
                    size_t *size_out, int64_t *written_us_out)
{
    struct chunk_place place;
    if (c->store->ops->open(c->store, kind, id, &place) != 0) {
        return false;
    }
    long size = chunk_file_plain_size(c->store, &place);
    *size_out = size >= 0 ? (size_t)size : place.size;
    *written_us_out = (int64_t)(place.stamp[2] / 1000);
    c->store->ops->close(c->store, &place);
    return true;
}

static void list_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_orphans_list *list = orphans_list_of(req);
    struct buf names = {0};
    int rv = read_names(req->chunks, &names);
    if (rv != 0) {
        buf_free(&names);
        req_finish(req, rv);
        return;
    }
    list->ids = (struct chunk_id *)(void *)names.data;
    list->count = names.size / sizeof(*list->ids);
    for (size_t i = 0; i < list->count; i++) {
        size_t size = 0;
        int64_t written_us;
        (void)look_at(req->chunks, CHUNK_DATA, &list->ids[i], &size, &written_us);
        list->bytes += (int64_t)size;
    }
    req_finish(req, 0);
}

void chunk_orphans_list(struct chunks *c, struct chunk_orphans_list *req)
{
    req->ids = NULL;
    req->count = 0;
    req->bytes = 0;
    if (orphans_list_begin(c, req)) {
        disk_step(&req->base, list_run);
    }
}

/* --- removing ------------------------------------------------------------------------------- */

REQ_TYPE(orphans_remove)

/* A manifest that an upload has sealed since it was listed is not that orphan any more. */
static int remove_manifest(struct chunks *c, struct index *ix, const struct chunk_id *id)
{
    struct manifest_row row;
    int rv = index_manifest_get(ix, id, &row);
    if (rv != 0 || row.reserved > 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = claims_clear(ix, id);
    if (rv != 0) {
        return rv;
    }
    sealed_note(c, id);
    return claims_add(ix, id, &(struct chunk_claim){.kind = CLAIM_REMOVED});
}

static int remove_chunk(struct index *ix, const struct chunk_id *id)
{
    struct chunk_row row;
    int rv = index_chunk_get(ix, id, &row);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    row.flags &= (uint8_t)~CHUNK_UNEXPLAINED;
    return index_chunk_put(ix, id, &row);
}

static int remove_step(struct chunk_req *req, void *txn)
{
    struct chunk_orphans_remove *remove = orphans_remove_of(req);
    struct index ix = index_of(req->chunks, txn);
    req->chunks->sync_wanted = true;
    req->chunks->collect_wanted = true;
    for (size_t i = 0; i < remove->manifest_count; i++) {
        int rv = remove_manifest(req->chunks, &ix, &remove->manifests[i]);
        if (rv != 0) {
            return rv;
        }
    }
    for (size_t i = 0; i < remove->chunk_count; i++) {
        int rv = remove_chunk(&ix, &remove->chunks[i]);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* Returns how many of @ids are left. */
static size_t keep_older(struct chunks *c, enum chunk_kind kind, struct chunk_id *ids, size_t count,
                         int64_t before_us)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        size_t size;
        int64_t written_us;
        if (look_at(c, kind, &ids[i], &size, &written_us) && written_us <= before_us) {
            ids[kept++] = ids[i];
        }
    }
    return kept;
}

static void remove_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_orphans_remove *r = orphans_remove_of(req);
    if (r->written_before_us != 0) {
        r->manifest_count = keep_older(req->chunks, CHUNK_MANIFEST, r->manifests, r->manifest_count,
                                       r->written_before_us);
        r->chunk_count =
            keep_older(req->chunks, CHUNK_DATA, r->chunks, r->chunk_count, r->written_before_us);
    }
    /* A claim that the disks have afterwards is one that the operator has not seen. */
    for (size_t i = 0; i < r->manifest_count; i++) {
        claim_files_remove(req->chunks, &r->manifests[i], CLAIMS_OF_REPLICA);
    }
    index_step(req, remove_step, req_finish_then);
}

void chunk_orphans_remove(struct chunks *c, struct chunk_orphans_remove *req)
{
    if (orphans_remove_begin(c, req)) {
        disk_step(&req->base, remove_run);
    }
}
