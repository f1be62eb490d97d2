/* Sealing a manifest. chunks.c explains the order of the steps, and why no crash loses data. */
#include "chunk/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/chunk/seal_steps.h"

enum { SEAL_ROUNDS = 4 };

REQ_TYPE(seal)

static atomic_uint *steps_of(struct chunks *c, const uint8_t *session)
{
    unsigned end = (unsigned)session[SESSION_ID_SIZE - 2] << 8 | session[SESSION_ID_SIZE - 1];
    return &c->seal_steps[end % SEAL_COUNTERS];
}

uint32_t chunk_seal_steps(struct chunks *c, const uint8_t session[SESSION_ID_SIZE])
{
    return atomic_load(steps_of(c, session));
}

static void count_step(struct chunk_req *req)
{
    atomic_fetch_add(steps_of(req->chunks, seal_of(req)->session), 1);
}

static void seal_end(struct chunk_req *req, int status)
{
    struct chunk_seal *seal = seal_of(req);
    manifest_free(&seal->manifest);
    chunk_manifest_release(req->chunks, &seal->id);
    req_finish(req, status);
}

static bool is_dropping(struct chunks *c, const struct chunk_id *id)
{
    return map_get(&c->dropping, id->bytes, 32) != NULL;
}

/* A manifest whose session ended meanwhile is noted, too: perhaps nobody needs it. */
static void seal_end_then(struct chunk_req *req)
{
    struct chunk_seal *seal = seal_of(req);
    if (req->status == 0 || req->status == TSR_ECANCELED) {
        sealed_note(req->chunks, &seal->id);
    }
    seal_end(req, req->status);
}

/* A chunk may be noted as lost although its file is there. A reader that did not find the file may
 * say so after a repair has put it back, or a person may have restored it. Whoever moves a file
 * to the quarantine notes that afterwards, on this thread. So what we see here is at least as new
 * as the note. With several disks, one may also have failed while nothing referred to its chunks.
 */
static int find_again(struct chunks *c, struct index *ix, const struct manifest *m)
{
    int rv = 0;
    for (uint32_t i = 0; rv == 0 && i < m->count; i++) {
        struct chunk_row row = {0};
        rv = index_chunk_get(ix, &m->chunks[i], &row);
        if (rv == 0 && (row.lost || chunks_several(c))) {
            bool lost = c->store->ops->has(c->store, CHUNK_DATA, &m->chunks[i]) != 0;
            atomic_fetch_add(&c->losses, lost && !row.lost);
            rv = index_chunk_lost(ix, &m->chunks[i], lost);
        }
        rv = rv == TSR_ENOENT ? 0 : rv; /* zeros have no row */
    }
    return rv;
}

/* Makes the row of a new manifest, which refers to its chunks. TSR_EBUSY: some of them were
 * collected, because the session ended. */
static int take_references(struct index *ix, const struct chunk_seal *seal)
{
    const struct manifest *m = &seal->manifest;
    const struct manifest_row row = {.size = m->size, .count = m->count};
    for (uint32_t i = 0; i < m->count; i++) {
        struct chunk_row chunk = {0};
        int rv = chunk_id_is_zero(&m->chunks[i]) ? 0 : index_chunk_get(ix, &m->chunks[i], &chunk);
        if (rv != 0 || chunk.state != ROW_NORMAL) {
            return rv == 0 || rv == TSR_ENOENT ? TSR_EBUSY : rv;
        }
    }
    int rv = index_ref_all(ix, m, seal->claim.kind != CLAIM_NONE);
    return rv != 0 ? rv : index_manifest_put(ix, &seal->id, &row);
}

static int note_missing_step(struct chunk_req *req, void *txn)
{
    struct chunk_seal *seal = seal_of(req);
    struct index ix = index_of(req->chunks, txn);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < seal->missing_count; i++) {
        rv = index_chunk_lost(&ix, &seal->missing[i], true);
    }
    return rv;
}

static void note_missing_then(struct chunk_req *req)
{
    atomic_fetch_add(&req->chunks->losses, 1);
    seal_end(req, TSR_ENOENT);
}

/* Takes the references, unless another request has sealed the manifest meanwhile. If the session
 * ended during the seal, nothing is reserved. The file of the manifest is on the disk by then, so
 * it needs a row all the same: only what has one can be dropped. */
static int seal_commit_step(struct chunk_req *req, void *txn)
{
    struct chunk_seal *seal = seal_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    struct manifest_row row;
    const struct manifest *m = &seal->manifest;
    bool ended = session_ended(c, seal->session);
    int rv = index_manifest_get(&ix, &seal->id, &row);
    if (rv == 0 && is_dropping(c, &seal->id)) {
        return STEP_PARK;
    }
    if (rv == TSR_ENOENT) {
        rv = take_references(&ix, seal);
    } else if (rv == 0 && row.state != ROW_NORMAL && !ended) {
        /* a drop failed at its end, so the references still count */
        row.state = ROW_NORMAL;
        rv = index_manifest_put(&ix, &seal->id, &row);
    }
    if (rv == TSR_EBUSY || (rv == 0 && ended)) {
        if (rv != 0) {
            atomic_store(&c->untidy, true); /* the next start finds the file */
        }
        req->status = ended ? TSR_ECANCELED : TSR_EBUSY;
        return 0;
    }
    c->sync_wanted = true;
    if (rv != 0) {
        return rv;
    }
    rv = index_reserve_manifest(&ix, seal->session, &seal->id);
    if (rv != 0) {
        return rv;
    }
    for (uint32_t i = 0; i < m->count; i++) {
        if (chunk_id_is_zero(&m->chunks[i])) {
            continue;
        }
        rv = index_unreserve_chunk(&ix, seal->session, &m->chunks[i]);
        if (rv != 0) {
            return rv;
        }
    }
    if (atomic_load(&c->lost_count) > 0 || chunks_several(c)) {
        rv = find_again(c, &ix, m);
        if (rv != 0) {
            return rv;
        }
    }
    return note_missing_step(req, txn);
}

/* Fills `missing` with the chunks of which there is no good copy. Most were written or verified
 * for this session, and need no second pass. */
static int find_missing(struct chunk_req *req, bool *lost_out)
{
    struct chunk_seal *seal = seal_of(req);
    const struct manifest *m = &seal->manifest;
    for (uint32_t i = 0; i < m->count; i++) {
        if (chunk_id_is_zero(&m->chunks[i])) {
            continue;
        }
        int rv = chunk_count_for_session(req->chunks, seal->session, &m->chunks[i], lost_out);
        count_step(req);
        if (rv == 0) {
            continue;
        }
        if (rv != TSR_ENOENT) {
            return rv;
        }
        if (seal->missing == NULL) {
            seal->missing = malloc((size_t)(m->count - i) * sizeof *seal->missing);
            if (seal->missing == NULL) {
                return TSR_ENOMEM;
            }
        }
        seal->missing[seal->missing_count++] = m->chunks[i];
    }
    return seal->missing_count > 0 ? TSR_ENOENT : 0;
}

static int compare_first_bytes(const void *a, const void *b)
{
    return ((const struct chunk_id *)a)->bytes[0] - ((const struct chunk_id *)b)->bytes[0];
}

/* The first byte of its id names a chunk's directory. Each directory is one step. */
static int sync_chunks(struct chunk_req *req)
{
    const struct manifest *m = &seal_of(req)->manifest;
    struct chunk_store *store = req->chunks->store;
    if (m->count == 0) {
        return store->ops->sync(store, CHUNK_DATA, m->chunks, 0);
    }
    struct chunk_id *ids = malloc(m->count * sizeof *ids);
    if (ids == NULL) {
        return TSR_ENOMEM;
    }
    memcpy(ids, m->chunks, m->count * sizeof *ids);
    qsort(ids, m->count, sizeof *ids, compare_first_bytes);
    int rv = 0;
    for (size_t first = 0, end = 0; rv == 0 && first < m->count; first = end) {
        while (end < m->count && ids[end].bytes[0] == ids[first].bytes[0]) {
            end++;
        }
        rv = store->ops->sync(store, CHUNK_DATA, ids + first, end - first);
        count_step(req);
    }
    free(ids);
    return rv;
}

/* The file of the manifest may be there already, because an image has the same data. The store does
 * not write it again, so a damaged one must be quarantined first. */
static int make_durable(struct chunk_req *req)
{
    struct chunk_seal *seal = seal_of(req);
    struct chunk_store *store = req->chunks->store;
    struct manifest old = {0};
    (void)manifest_look(req->chunks, &seal->id, &old);
    manifest_free(&old);
    int rv = sync_chunks(req);
    if (rv != 0) {
        return rv;
    }
    rv = store->ops->put(store, CHUNK_MANIFEST, &seal->id, seal->data, seal->size);
    if (rv != 0) {
        return rv;
    }
    return store->ops->sync(store, CHUNK_MANIFEST, &seal->id, 1);
}

static void forget_missing(struct chunk_seal *seal)
{
    free(seal->missing);
    seal->missing = NULL;
    seal->missing_count = 0;
}

/* If a disk fails or returns on the way, what was counted or synced before says nothing. */
static int check_and_sync(struct chunk_req *req, bool *lost_out)
{
    struct chunk_seal *seal = seal_of(req);
    for (unsigned round = 0; round < SEAL_ROUNDS; round++) {
        uint64_t epoch = chunks_epoch(req->chunks);
        forget_missing(seal);
        int rv = find_missing(req, lost_out);
        if (rv != 0 && !(rv == TSR_ENOENT && seal->incomplete)) {
            return rv;
        }
        rv = make_durable(req);
        if (rv != 0 || epoch == chunks_epoch(req->chunks)) {
            return rv;
        }
        req->chunks->survey_wanted = true; /* the manifest's file needs a row in any case */
    }
    return TSR_EBUSY;
}

static void seal_disk_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_seal *seal = seal_of(req);
    bool lost = false;
    int rv = check_and_sync(req, &lost);
    if (rv == TSR_ENOENT && !seal->incomplete) {
        if (lost) {
            index_step(req, note_missing_step, note_missing_then);
        } else {
            seal_end(req, rv);
        }
        return;
    }
    if (rv != 0) {
        forget_missing(seal);
        seal_end(req, rv);
        return;
    }
    index_step(req, seal_commit_step, seal_end_then);
}

static int seal_reserve_step(struct chunk_req *req, void *txn)
{
    struct chunk_seal *seal = seal_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    struct manifest_row row;
    int rv = index_manifest_get(&ix, &seal->id, &row);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    bool known = rv == 0;
    if (known && is_dropping(c, &seal->id)) {
        return STEP_PARK; /* it is being dropped: seal it again afterwards */
    }
    rv = session_touch(c, seal->session);
    if (rv != 0) {
        return rv;
    }
    map_del(&c->marks, seal->id.bytes, 32);
    c->sync_wanted = true;
    rv = claims_note_seal(&ix, seal);
    if (rv != 0) {
        return rv;
    }
    if (known) { /* the references stay as they are, and the chunks are checked below */
        rv = index_reserve_manifest(&ix, seal->session, &seal->id);
        if (rv != 0) {
            return rv;
        }
    }
    for (uint32_t i = 0; i < seal->manifest.count; i++) {
        bool deleting = false;
        if (!chunk_id_is_zero(&seal->manifest.chunks[i])) {
            rv = index_reserve_chunk(&ix, seal->session, &seal->manifest.chunks[i], &deleting);
        }
        if (deleting) {
            return STEP_PARK;
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static void seal_reserve_then(struct chunk_req *req)
{
    if (req->status != 0) {
        seal_end(req, req->status);
        return;
    }
    disk_step(req, seal_disk_run);
}

static int decode_manifest(struct chunks *c, struct chunk_seal *seal)
{
    struct chunk_id is;
    digest_of(DIGEST_SHA256, seal->data, seal->size, is.bytes);
    if (!chunk_id_equal(&is, &seal->id)) {
        return TSR_ECORRUPT;
    }
    int rv = manifest_decode(seal->data, seal->size, &seal->manifest);
    if (rv != 0) {
        return rv;
    }
    return seal->manifest.chunk_bytes == c->options.chunk_bytes ? 0 : TSR_EINVAL;
}

static void seal_check_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    int rv = decode_manifest(req->chunks, seal_of(req));
    if (rv != 0) {
        seal_end(req, rv);
        return;
    }
    index_step(req, seal_reserve_step, seal_reserve_then);
}

void chunk_seal(struct chunks *c, struct chunk_seal *req)
{
    req->missing = NULL;
    req->missing_count = 0;
    if (seal_begin(c, req)) {
        req->manifest = (struct manifest){0};
        /* A reservation protects the manifest only once it has a row, and while the session lasts.
         * A drop in the middle of the seal would take the file or the claims that the seal relies
         * on. */
        chunk_manifest_hold(c, &req->id);
        disk_step(&req->base, seal_check_run);
    }
}
