/* Which manifests are here, and which chunks are lost. */
#include "chunk/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/chunk/disks.h"
#include "tessera/chunk/verify.h"

int manifest_row_read(struct chunks *c, const struct chunk_id *id, struct manifest_row *out)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = index_manifest_get(&ix, id, out);
    kv_abort(c->index, txn);
    return rv;
}

static int manifest_has(struct chunks *c, const struct chunk_id *id)
{
    struct manifest_row row;
    int rv = manifest_row_read(c, id, &row);
    if (rv != 0) {
        return rv;
    }
    return row.state == ROW_NORMAL ? recall_has(c, CHUNK_MANIFEST, id) : TSR_ENOENT;
}

REQ_TYPE(manifest_has)

static void has_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_manifest_has *has = manifest_has_of(req);
    bool complete = true;
    int rv = manifest_has(req->chunks, &has->id);
    if (rv == 0) {
        rv = manifest_is_complete(req->chunks, &has->id, &complete);
    }
    has->incomplete = !complete;
    req_finish(req, complete ? rv : TSR_ENOENT);
}

bool chunk_manifest_here(struct chunks *c, const struct chunk_id *id)
{
    struct kv_txn *txn;
    struct manifest_row row;
    if (kv_begin(c->index, false, &txn) != 0) {
        return false;
    }
    struct index ix = index_of(c, txn);
    int rv = index_manifest_get(&ix, id, &row);
    kv_abort(c->index, txn);
    return rv == 0 && row.state == ROW_NORMAL;
}

void chunk_manifest_has(struct chunks *c, struct chunk_manifest_has *req)
{
    if (manifest_has_begin(c, req)) {
        disk_step(&req->base, has_run);
    }
}

struct id_list {
    struct chunk_id *ids;
    size_t count, capacity;
};

static int add_id(void *arg, struct kv_val key, struct kv_val val)
{
    struct id_list *list = arg;
    struct manifest_row row;
    if (key.size != 32 || val.size != sizeof(row)) {
        return TSR_ECORRUPT;
    }
    memcpy(&row, val.data, sizeof row);
    if (row.state != ROW_NORMAL) {
        return 0;
    }
    if (list->count == list->capacity) {
        size_t more = list->capacity == 0 ? 64 : list->capacity * 2;
        struct chunk_id *ids = realloc(list->ids, more * sizeof *ids);
        if (ids == NULL) {
            return TSR_ENOMEM;
        }
        list->ids = ids;
        list->capacity = more;
    }
    memcpy(list->ids[list->count++].bytes, key.data, 32);
    return 0;
}

REQ_TYPE(list)

static int list_ids(struct chunk_req *req)
{
    struct chunk_list *out = list_of(req);
    struct chunks *c = req->chunks;
    struct kv_txn *txn;
    struct id_list list = {0};
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = index_walk(&ix, DB_MANIFEST, add_id, &list);
    kv_abort(c->index, txn);
    if (rv != 0) {
        free(list.ids);
        return rv;
    }
    out->ids = list.ids;
    out->count = list.count;
    return 0;
}

/* Leaves out manifests whose file was lost or quarantined, because they are no replicas. */
static int keep_those_on_disk(struct chunk_req *req)
{
    struct chunk_list *out = list_of(req);
    size_t kept = 0;
    for (size_t i = 0; i < out->count; i++) {
        int rv = recall_has(req->chunks, CHUNK_MANIFEST, &out->ids[i]);
        if (rv == 0) {
            out->ids[kept++] = out->ids[i];
        } else if (rv != TSR_ENOENT) {
            free(out->ids);
            out->ids = NULL;
            out->count = 0;
            return rv;
        }
    }
    out->count = kept;
    return 0;
}

static void list_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    int rv = list_ids(req);
    req_finish(req, rv == 0 ? keep_those_on_disk(req) : rv);
}

void chunk_manifest_list(struct chunks *c, struct chunk_list *req)
{
    req->ids = NULL;
    req->count = 0;
    if (list_begin(c, req)) {
        disk_step(&req->base, list_run);
    }
}

REQ_TYPE(any_lost)

static int find_lost(struct chunks *c, struct chunk_any_lost *req)
{
    struct kv_txn *txn;
    struct kv_val marker;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    rv = TSR_ENOENT;
    for (size_t i = 0; i < req->id_count && rv == TSR_ENOENT; i++) {
        rv = kv_get(c->index, txn, DB_LOST, kv_val_of(&req->ids[i], sizeof(req->ids[i])), &marker);
    }
    kv_abort(c->index, txn);
    req->any = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

static void any_lost_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    req_finish(req, find_lost(req->chunks, any_lost_of(req)));
}

void chunk_any_lost(struct chunks *c, struct chunk_any_lost *req)
{
    req->any = false;
    if (any_lost_begin(c, req)) {
        disk_step(&req->base, any_lost_run);
    }
}
