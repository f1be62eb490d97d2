/* Manifests: seal, mark, drop. chunks.c explains the order of the steps and why no crash
 * loses data. */
#include "chunk/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/log.h"

/* --- seal ----------------------------------------------------------------------------------- */

enum { SEAL_ROUNDS = 4 };

REQ_TYPE(seal)

static void seal_end(struct chunk_req *req, int status)
{
    struct chunk_seal *seal = seal_of(req);
    manifest_free(&seal->manifest);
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
 * aside notes that afterwards, on this thread. So what we see here is at least as new as the
 * note. With several disks, one may also have failed while nothing referred to its chunks. */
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
static int take_references(struct index *ix, const struct chunk_id *id, const struct manifest *m)
{
    const struct manifest_row row = {.size = m->size, .count = m->count};
    for (uint32_t i = 0; i < m->count; i++) {
        struct chunk_row chunk = {0};
        int rv = chunk_id_is_zero(&m->chunks[i]) ? 0 : index_chunk_get(ix, &m->chunks[i], &chunk);
        if (rv != 0 || chunk.state != ROW_NORMAL) {
            return rv == 0 || rv == TSR_ENOENT ? TSR_EBUSY : rv;
        }
    }
    int rv = index_ref_all(ix, m);
    return rv != 0 ? rv : index_manifest_put(ix, id, &row);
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
        rv = take_references(&ix, &seal->id, m);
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
    if (rv == 0) {
        rv = index_reserve_manifest(&ix, seal->session, &seal->id);
    }
    for (uint32_t i = 0; rv == 0 && i < m->count; i++) {
        rv = chunk_id_is_zero(&m->chunks[i])
                 ? 0
                 : index_unreserve_chunk(&ix, seal->session, &m->chunks[i]);
    }
    if (rv == 0 && (atomic_load(&c->lost_count) > 0 || chunks_several(c))) {
        rv = find_again(c, &ix, m);
    }
    c->sync_wanted = true;
    return rv == 0 ? note_missing_step(req, txn) : rv;
}

/* Fills `missing` with the chunks of which there is no good copy. Most were written or verified
 * for this session, and need no second pass. */
static int find_missing(struct chunk_req *req, bool *lost_out)
{
    struct chunk_seal *seal = seal_of(req);
    const struct manifest *m = &seal->manifest;
    for (uint32_t i = 0; i < m->count; i++) {
        if (chunk_id_is_zero(&m->chunks[i]) ||
            counted_is(req->chunks, seal->session, &m->chunks[i])) {
            continue;
        }
        int rv = chunk_count_copy(req->chunks, &m->chunks[i], lost_out);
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

/* The file of the manifest may be there already, because an image has the same data. The store does
 * not write it again, so a damaged one must be moved aside first. */
static int make_durable(struct chunk_req *req)
{
    struct chunk_seal *seal = seal_of(req);
    struct chunk_store *store = req->chunks->store;
    struct manifest old = {0};
    (void)manifest_look(req->chunks, &seal->id, &old);
    manifest_free(&old);
    int rv = store->ops->sync(store, CHUNK_DATA, seal->manifest.chunks, seal->manifest.count);
    if (rv == 0) {
        rv = store->ops->put(store, CHUNK_MANIFEST, &seal->id, seal->data, seal->size);
    }
    return rv == 0 ? store->ops->sync(store, CHUNK_MANIFEST, &seal->id, 1) : rv;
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
        rv = rv == 0 || (rv == TSR_ENOENT && seal->incomplete) ? make_durable(req) : rv;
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
    if (rv == 0 && is_dropping(c, &seal->id)) {
        return STEP_PARK; /* it is being dropped: seal it again afterwards */
    }
    bool known = rv == 0;
    if (rv == 0 || rv == TSR_ENOENT) {
        rv = session_touch(c, seal->session);
    }
    if (rv == 0) {
        map_del(&c->marks, seal->id.bytes, 32);
    }
    if (rv == 0 && known) { /* the references stay as they are, and the chunks are checked below */
        rv = index_reserve_manifest(&ix, seal->session, &seal->id);
    }
    for (uint32_t i = 0; rv == 0 && i < seal->manifest.count; i++) {
        bool deleting = false;
        if (!chunk_id_is_zero(&seal->manifest.chunks[i])) {
            rv = index_reserve_chunk(&ix, seal->session, &seal->manifest.chunks[i], &deleting);
        }
        if (deleting) {
            return STEP_PARK;
        }
    }
    return rv;
}

static void seal_reserve_then(struct chunk_req *req)
{
    if (req->status != 0) {
        seal_end(req, req->status);
        return;
    }
    disk_step(req, seal_disk_run);
}

static void seal_check_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_seal *seal = seal_of(req);
    struct chunk_id is;
    digest_of(DIGEST_SHA256, seal->data, seal->size, is.bytes);
    int rv = chunk_id_equal(&is, &seal->id) ? 0 : TSR_ECORRUPT;
    if (rv == 0) {
        rv = manifest_decode(seal->data, seal->size, &seal->manifest);
    }
    if (rv == 0 && seal->manifest.chunk_bytes != req->chunks->options.chunk_bytes) {
        rv = TSR_EINVAL;
    }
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
        disk_step(&req->base, seal_check_run);
    }
}

/* --- mark and drop -------------------------------------------------------------------------- */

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

/* Whether a session, an upload in pieces, or a download needs the manifest. */
static bool manifest_needed(struct chunks *c, const struct chunk_id *id,
                            const struct manifest_row *row)
{
    return row->reserved > 0 || row->pieces > 0 || atomic_load(held(c, id)) > 0;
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
    if (rv == 0 && manifest_needed(req->chunks, &mark->id, &row)) {
        req->status = TSR_EBUSY;
        return 0;
    }
    return rv != 0 ? rv : map_put(&req->chunks->marks, mark->id.bytes, 32, req->chunks);
}

void chunk_manifest_mark(struct chunks *c, struct chunk_manifest_mark *req)
{
    if (manifest_mark_begin(c, req)) {
        index_step(&req->base, mark_step, req_finish_then);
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
    if (rv == 0 && (manifest_needed(req->chunks, &drop->id, &row) ||
                    (drop->if_marked && map_get(&c->marks, drop->id.bytes, 32) == NULL))) {
        req->status = TSR_EBUSY;
        return 0;
    }
    if (rv == 0) {
        row.state = ROW_DELETING;
        rv = index_manifest_put(&ix, &drop->id, &row);
    }
    rv = rv == 0 ? map_put(&c->dropping, drop->id.bytes, 32, c) : rv;
    drop->begun = rv == 0;
    return rv;
}

static int drop_commit_step(struct chunk_req *req, void *txn)
{
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    int rv = index_unref_all(&ix, &drop->manifest);
    if (rv == 0) {
        rv = index_manifest_del(&ix, &drop->id);
    }
    map_del(&c->marks, drop->id.bytes, 32);
    return rv;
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
    if (rv == 0) {
        row.state = ROW_NORMAL;
        rv = index_manifest_put(&ix, &drop->id, &row);
    }
    return rv;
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
static void drop_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_manifest_drop *drop = manifest_drop_of(req);
    struct chunk_store *store = req->chunks->store;
    int rv = manifest_load(req->chunks, &drop->id, &drop->manifest);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT || rv == TSR_EIO) {
        log_warn("chunk", "dropping an unreadable manifest: its chunks stay until the next start");
        atomic_store(&req->chunks->untidy, true);
        rv = 0;
    }
    if (rv == 0) {
        rv = store->ops->discard(store, CHUNK_MANIFEST, &drop->id,
                                 chunks_trash_later_s(req->chunks));
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    if (rv == 0) {
        rv = store->ops->sync(store, CHUNK_MANIFEST, &drop->id, 1);
        if (rv != 0) { /* the file may or may not come back, so the next start decides */
            atomic_store(&req->chunks->untidy, true);
            manifest_free(&drop->manifest);
            rv = 0;
        }
    }
    if (rv != 0) {
        manifest_free(&drop->manifest);
        req->cause = rv;
        index_step(req, drop_undo_step, drop_undo_then);
        return;
    }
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
