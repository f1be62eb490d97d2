#include "tessera/chunk/measure.h"

#include "chunk/chunks.h"
#include "chunk/file_store_parts.h"

enum { STAT_BLOCK = 512 };

REQ_TYPE(measure)
REQ_TYPE(manifest_get)

static void run_if_disk_answers(struct chunk_req *req, void (*run)(struct work *work))
{
    if (req->chunks->disk_hangs || req->chunks->disk == CHUNK_DISK_GONE) {
        req_finish(req, TSR_EIO);
    } else {
        disk_step(req, run);
    }
}

/* A plain file has holes for its zeros, so its length says little. */
static int add_blocks(struct chunk_store *store, const struct chunk_id *id, int64_t *bytes)
{
    struct chunk_place place;
    struct fs_stat st = {0};
    int rv = store->ops->open(store, CHUNK_DATA, id, &place);
    if (rv != 0) {
        return rv;
    }
    rv = fs_fstat(of(place.store != NULL ? place.store : store)->fs, place.file, &st);
    store->ops->close(store, &place);
    *bytes += st.blocks * STAT_BLOCK;
    return rv;
}

static void measure_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_measure *measure = measure_of(req);
    for (size_t i = 0; i < measure->id_count; i++) {
        int rv = add_blocks(req->chunks->store, &measure->ids[i], &measure->bytes);
        if (rv == TSR_ENOENT) {
            measure->missing_count++;
        } else if (rv != 0) {
            req_finish(req, rv);
            return;
        }
    }
    req_finish(req, 0);
}

void chunk_measure(struct chunks *c, struct chunk_measure *req)
{
    req->bytes = 0;
    req->missing_count = 0;
    if (measure_begin(c, req)) {
        run_if_disk_answers(&req->base, measure_run);
    }
}

static void peek_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_manifest_get *get = manifest_get_of(req);
    req_finish(req, manifest_load(req->chunks, &get->id, &get->manifest));
}

void chunk_manifest_peek(struct chunks *c, struct chunk_manifest_get *req)
{
    req->manifest = (struct manifest){0};
    if (manifest_get_begin(c, req)) {
        run_if_disk_answers(&req->base, peek_run);
    }
}
