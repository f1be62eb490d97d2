/* Checks of stored objects, for the scrubber, which verifies data that nobody reads.
 *
 * The index names the next chunk or manifest. We drop the object's pages from memory, so that the
 * bytes come from the disk, and hash them. Afterwards we drop the pages again, unless others have
 * read them lately. Failures are handled as in read.c. If the disk refuses all reads, that says
 * nothing about the object. */
#include "tessera/chunk/verify.h"

#include <string.h>

#include "chunk/chunk_file.h"
#include "chunk/chunks.h"
#include "chunk/verify_batch.h"
#include "tessera/sys/file_cache.h"

/* --- one object ----------------------------------------------------------------------------- */

/* Returns whether others have read the chunk lately. */
static bool leave_memory(struct chunks *c, const struct chunk_id *id, size_t *size_out)
{
    struct chunk_place place;
    if (c->store->ops->open(c->store, CHUNK_DATA, id, &place) != 0) {
        return false;
    }
    bool warm = warm_is(c, id, &place);
    if (size_out != NULL) {
        long size = chunk_file_plain_size(c->store, &place);
        *size_out = size >= 0 ? (size_t)size : place.size;
    }
    if (place.fd >= 0) {
        file_cache_forget(place.fd);
    }
    c->store->ops->close(c->store, &place);
    return warm;
}

REQ_TYPE(check)

static int check_size(struct chunk_req *req)
{
    struct chunk_check *check = check_of(req);
    struct chunk_store *store = req->chunks->store;
    struct chunk_place place;
    int rv = store->ops->open(store, CHUNK_DATA, &check->id, &place);
    if (rv != 0) {
        return rv == TSR_ENOENT ? chunk_look(req->chunks, &check->id, true) : rv;
    }
    long size = chunk_file_plain_size(store, &place);
    bool other = size < 0 || (check->size != 0 && (size_t)size != check->size);
    check->file_size_out = place.size;
    store->ops->close(store, &place);
    return other || place.doubtful ? chunk_look(req->chunks, &check->id, true) : 0;
}

static int check_data(struct chunk_req *req)
{
    struct chunk_check *check = check_of(req);
    struct chunks *c = req->chunks;
    size_t size = 0;
    if (!check->verify) {
        return check_size(req);
    }
    bool warm = leave_memory(c, &check->id, &size);
    int rv = chunk_look(c, &check->id, true);
    check->size_out += size;
    if (!warm) {
        (void)leave_memory(c, &check->id, NULL);
    }
    return rv;
}

static int check_manifest(struct chunk_req *req)
{
    struct chunk_check *check = check_of(req);
    struct chunks *c = req->chunks;
    struct manifest m = {0};
    int rv = manifest_note_loss(c, &check->id, manifest_look(c, &check->id, &m));
    check->size_out += (size_t)m.count * sizeof(struct chunk_id);
    manifest_free(&m);
    return rv == TSR_ENOENT && !chunk_manifest_here(c, &check->id) ? 0 : rv;
}

static void check_end(struct chunk_req *req, int rv)
{
    struct chunk_check *check = check_of(req);
    if (rv != 0) {
        chunk_read_failed(req, &check->id, rv);
        return;
    }
    req_finish(req, 0);
}

static void check_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    check_end(req, check_data(req));
}

/* A check that has ended belongs to its caller again, so the list is read before any ends. */
static void batch_run(struct work *work)
{
    struct chunk_check *checks[DIGEST_BATCH];
    struct chunk_id ids[DIGEST_BATCH];
    size_t sizes[DIGEST_BATCH] = {0}, count = 0;
    for (struct chunk_check *check = check_of(req_of(work)); check != NULL; check = check->with) {
        tsr_assert(count < DIGEST_BATCH && check->verify && check->batch_memory != NULL);
        checks[count] = check;
        ids[count++] = check->id;
    }
    (void)verify_batch(req_of(work)->chunks, ids, count, check_of(req_of(work))->batch_memory,
                       sizes);
    for (size_t i = 0; i < count; i++) {
        checks[i]->size_out = sizes[i];
        if (sizes[i] > 0) {
            req_finish(&checks[i]->base, 0);
        } else {
            disk_step(&checks[i]->base, check_run);
        }
    }
}

void chunk_check(struct chunks *c, struct chunk_check *req)
{
    struct chunk_check *begun = NULL;
    while (req != NULL) { /* the service may begin to close between two of them */
        struct chunk_check *next = req->with;
        req->size_out = req->file_size_out = 0;
        if (check_begin(c, req)) {
            req->with = begun;
            begun = req;
        }
        req = next;
    }
    if (begun != NULL) {
        disk_step(&begun->base, begun->with != NULL ? batch_run : check_run);
    }
}

/* --- the next one --------------------------------------------------------------------------- */

struct next {
    struct chunk_id after, found;
    enum index_db db;
    bool any;
};

static bool row_counts(enum index_db db, struct kv_val val)
{
    if (db == DB_MANIFEST) {
        struct manifest_row row;
        memcpy(&row, val.data, sizeof(row));
        return row.state == ROW_NORMAL;
    }
    struct chunk_row row;
    memcpy(&row, val.data, sizeof(row));
    return row.refs > 0 && !row.lost;
}

enum { WALK_FOUND = 1 };

static int find_one(void *arg, struct kv_val key, struct kv_val val)
{
    struct next *next = arg;
    size_t size = next->db == DB_MANIFEST ? sizeof(struct manifest_row) : sizeof(struct chunk_row);
    if (key.size != sizeof(next->found) || val.size != size) {
        return TSR_ECORRUPT;
    }
    if (memcmp(key.data, &next->after, key.size) == 0 || !row_counts(next->db, val)) {
        return 0;
    }
    memcpy(&next->found, key.data, key.size);
    next->any = true;
    return WALK_FOUND;
}

static int find_next(struct chunks *c, enum index_db db, struct next *next)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    next->db = db;
    rv = index_walk_from(&ix, db, &next->after, find_one, next);
    kv_abort(c->index, txn);
    return rv == WALK_FOUND ? 0 : rv;
}

/* Negative: the chunk comes first. Positive: the manifest does. 0: both have the same name. */
static int order_of(const struct next *data, const struct next *manifest)
{
    if (!data->any) {
        return 1;
    }
    if (!manifest->any) {
        return -1;
    }
    return memcmp(&data->found, &manifest->found, sizeof(data->found));
}

/* Lists @first and the chunks that follow it before the next @manifest. Returns how many. */
static size_t list_run(struct chunks *c, const struct next *first, const struct next *manifest,
                       struct chunk_id ids[DIGEST_BATCH])
{
    struct next data = *first;
    size_t count = 0;
    while (count < DIGEST_BATCH && order_of(&data, manifest) < 0) {
        ids[count++] = data.found;
        data = (struct next){.after = data.found};
        (void)find_next(c, DB_CHUNK, &data); /* an error only ends the list */
    }
    return count;
}

/* Checks a run of chunks as one batch, and moves on to the last one before which all are good.
 * False: the first chunk must be checked alone. */
static bool check_run_of_chunks(struct chunk_req *req, const struct next *first,
                                const struct next *manifest)
{
    struct chunk_check *check = check_of(req);
    struct chunk_id ids[DIGEST_BATCH];
    size_t sizes[DIGEST_BATCH], good = 0;
    size_t count = digest_batch_is_on() ? list_run(req->chunks, first, manifest, ids) : 0;
    void *memory = NULL; /* it is not kept, because a scrub pauses between its batches */
    if (count < DIGEST_BATCH_MIN || !verify_batch(req->chunks, ids, count, &memory, sizes)) {
        return false;
    }
    chunk_check_release(req->chunks, &memory);
    for (; good < count && sizes[good] > 0; good++) {
        chunks_note_scrubbed(req->chunks, &ids[good], sizes[good]);
        check->id = ids[good];
        check->size_out += sizes[good];
        check->passed_out = (unsigned)good;
    }
    return good > 0;
}

/* A chunk may have the same bytes as a manifest, and so the same name. Then both are checked. */
static void next_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct chunk_check *check = check_of(req);
    struct next data = {.after = check->id}, manifest = {.after = check->id};
    int rv = find_next(req->chunks, DB_CHUNK, &data);
    if (rv != 0) {
        req_finish(req, rv);
        return;
    }
    rv = find_next(req->chunks, DB_MANIFEST, &manifest);
    if (rv != 0 || (!data.any && !manifest.any)) {
        req_finish(req, rv != 0 ? rv : TSR_EEOF);
        return;
    }
    if (check_run_of_chunks(req, &data, &manifest)) {
        req_finish(req, 0);
        return;
    }
    int order = order_of(&data, &manifest);
    check->id = order > 0 ? manifest.found : data.found;
    rv = order >= 0 ? check_manifest(req) : 0;
    if (rv != 0 || order > 0) {
        req_finish(req, rv);
        return;
    }
    rv = check_data(req);
    if (rv == 0) {
        chunks_note_scrubbed(req->chunks, &check->id, check->size_out);
    }
    bool collected = rv == TSR_ENOENT && !chunk_is_needed(req->chunks, &check->id, true);
    check_end(req, collected ? 0 : rv);
}

void chunk_check_next(struct chunks *c, struct chunk_check *req)
{
    if (check_begin(c, req)) {
        req->size_out = 0;
        req->passed_out = 0;
        req->verify = true;
        if (chunk_id_is_zero(&req->id)) {
            chunks_scrub_begins(c);
        }
        disk_step(&req->base, next_run);
    }
}

uint64_t chunks_traffic(struct chunks *c)
{
    return atomic_load(&c->read_bytes) + atomic_load(&c->written_bytes);
}

uint64_t chunks_losses(struct chunks *c)
{
    return atomic_load(&c->losses);
}

int64_t chunk_manifest_size(struct chunks *c, const struct chunk_id *id)
{
    struct kv_txn *txn;
    struct manifest_row row;
    if (kv_begin(c->index, false, &txn) != 0) {
        return -1;
    }
    struct index ix = index_of(c, txn);
    int rv = index_manifest_get(&ix, id, &row);
    kv_abort(c->index, txn);
    return rv == 0 && row.state == ROW_NORMAL ? (int64_t)row.size : -1;
}

/* --- memos ---------------------------------------------------------------------------------- */

int chunk_memo_get(struct chunks *c, const char *name, void *out, size_t size)
{
    struct kv_txn *txn;
    int rv = kv_begin(c->index, false, &txn);
    if (rv != 0) {
        return rv;
    }
    struct index ix = index_of(c, txn);
    rv = index_flag_get(&ix, name, out, size);
    kv_abort(c->index, txn);
    return rv == TSR_ECORRUPT ? TSR_ENOENT : rv;
}

REQ_TYPE(memo_put)

static int memo_step(struct chunk_req *req, void *txn)
{
    struct index ix = index_of(req->chunks, txn);
    const struct chunk_memo_put *memo = memo_put_of(req);
    return index_flag_put(&ix, memo->name, memo->data, memo->size);
}

void chunk_memo_put(struct chunks *c, struct chunk_memo_put *req)
{
    if (memo_put_begin(c, req)) {
        index_step(&req->base, memo_step, req_finish_then);
    }
}
