/* Collection: moves loose chunks to the trash, a slice at a time.
 *
 * A slice picks up to 64 loose rows and marks them `deleting` in one transaction. Then it moves
 * the files, removes the rows, and lets requests continue that waited for them. The next slice
 * begins after the last row, so that files that cannot be moved do not block others. Sessions
 * that were not used for reservation_ms end first.
 *
 * Collection runs from a timer of the service's loop, after drops, and on request. When the service
 * closes, a running slice stops at its next step. The index then counts as not closed in order, and
 * the next open finds out from the files how far the slice came. */
#include "chunk/chunks.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/log.h"

enum {
    SLICE = 64,
    EXPIRE_MAX = 64,
    FORGET_EVERY_MS = 10 * 1000,
    /* The other hosts drop a deleted image meanwhile. Asked earlier, they would hash all of it. */
    ERASE_AFTER_S = 2,
};

struct collect {
    struct chunk_req req;             /* carries our own steps between the threads */
    struct chunk_collect *for_caller; /* NULL: the timer's */
    struct chunk_id ids[SLICE];
    int results[SLICE];
    bool erase[SLICE];
    size_t count, removed;
    bool begun;            /* one slice is done, and idle sessions have ended */
    struct chunk_id after; /* the last row of the slice before */
};

static struct collect *run_of(struct chunk_req *req)
{
    return container_of(req, struct collect, req);
}

/* Forgets ended sessions once no message of theirs can still be under way. Each drop is followed by
 * a collection, so most collections must not look at all of them. */
static void forget_ended(struct chunks *c, uint64_t now)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    if (now < c->ended_next_ms) {
        return;
    }
    c->ended_next_ms = now + FORGET_EVERY_MS;
    while (map_next(&c->ended, &at, &key, &size, &value)) {
        if (now - (uint64_t)(uintptr_t)value >= ENDED_MS) {
            uint8_t session[SESSION_ID_SIZE];
            memcpy(session, key, SESSION_ID_SIZE);
            map_del(&c->ended, session, size);
        }
    }
}

static int expire_sessions(struct chunks *c, struct index *ix)
{
    uint64_t now = loop_now_ms(c->loop) + 1;
    forget_ended(c, now);
    uint8_t old[EXPIRE_MAX][SESSION_ID_SIZE];
    unsigned n = 0;
    size_t at = 0, size;
    const void *key;
    void *value;
    while (n < EXPIRE_MAX && map_next(&c->sessions, &at, &key, &size, &value)) {
        if (now - (uint64_t)(uintptr_t)value >= c->options.reservation_ms) {
            memcpy(old[n++], key, SESSION_ID_SIZE);
        }
    }
    for (unsigned i = 0; i < n; i++) {
        int rv = index_session_has(ix, old[i]);
        if (rv == TSR_ENOENT) {
            map_del(&c->sessions, old[i], SESSION_ID_SIZE);
            continue;
        }
        if (rv != 0) {
            return rv;
        }
        /* The session is forgotten next time, when we know that this transaction was committed. */
        rv = index_session_end(ix, old[i]);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int pick(void *arg, struct kv_val key, struct kv_val val)
{
    struct collect *run = arg;
    (void)val;
    if (key.size != 32) {
        return TSR_ECORRUPT;
    }
    if (run->begun && memcmp(run->after.bytes, key.data, 32) == 0) {
        return 0;
    }
    tsr_assert(run->count < SLICE);
    memcpy(run->ids[run->count++].bytes, key.data, 32);
    return run->count == SLICE ? 1 : 0;
}

/* Whatever the rows say, these chunks are no longer being deleted. Index thread. */
static void unmark(struct collect *run)
{
    for (size_t i = 0; i < run->count; i++) {
        map_del(&run->req.chunks->deleting, run->ids[i].bytes, 32);
    }
}

static int mark_chunk(struct collect *run, struct index *ix, size_t i)
{
    struct chunk_row row;
    int rv = index_chunk_get(ix, &run->ids[i], &row);
    if (rv != 0) {
        return rv;
    }
    run->erase[i] = (row.flags & CHUNK_ERASE) != 0;
    row.state = ROW_DELETING;
    rv = index_chunk_put(ix, &run->ids[i], &row);
    if (rv != 0) {
        return rv;
    }
    return map_put(&run->req.chunks->deleting, run->ids[i].bytes, 32, run);
}

static int mark_slice(struct collect *run, struct index *ix)
{
    int rv = index_walk_from(ix, DB_LOOSE, run->begun ? &run->after : NULL, pick, run);
    if (rv < 0) {
        return rv;
    }
    for (size_t i = 0; i < run->count; i++) {
        rv = mark_chunk(run, ix, i);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int mark_step(struct chunk_req *req, void *txn)
{
    struct collect *run = run_of(req);
    struct index ix = index_of(req->chunks, txn);
    int rv = run->begun ? 0 : expire_sessions(req->chunks, &ix);
    run->count = 0;
    if (rv != 0) {
        return rv;
    }
    if (chunks_checking(req->chunks)) {
        req->chunks->collect_wanted = true; /* as soon as the references are certain */
        return 0;
    }
    rv = mark_slice(run, &ix);
    if (rv != 0) {
        unmark(run);
    }
    return rv;
}

static void collect_end(struct collect *run, int status)
{
    struct chunks *c = run->req.chunks;
    if (run->for_caller != NULL) {
        run->for_caller->deleted = run->removed;
        req_finish(&run->for_caller->base, status);
    }
    if (run->removed > 0) {
        log_info("chunk", "collected chunks=%zu", run->removed);
    }
    free(run);
    chunks_release_holder(c);
}

static void leave_half_way(struct collect *run)
{
    atomic_store(&run->req.chunks->untidy, true);
    collect_end(run, TSR_ECANCELED);
}

static int sweep_chunk(struct index *ix, const struct chunk_id *id, bool discarded)
{
    if (discarded) {
        return index_chunk_del(ix, id);
    }
    struct chunk_row row;
    int rv = index_chunk_get(ix, id, &row);
    if (rv != 0) {
        return rv;
    }
    row.state = ROW_NORMAL; /* a later run tries again */
    return index_chunk_put(ix, id, &row);
}

static int sweep_step(struct chunk_req *req, void *txn)
{
    struct collect *run = run_of(req);
    struct index ix = index_of(req->chunks, txn);
    for (size_t i = 0; i < run->count; i++) {
        int rv = sweep_chunk(&ix, &run->ids[i], run->results[i] == 0);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static void mark_then(struct chunk_req *req);

static void sweep_then(struct chunk_req *req)
{
    struct collect *run = run_of(req);
    struct chunks *c = req->chunks;
    size_t failed = 0;
    for (size_t i = 0; i < run->count; i++) {
        failed += run->results[i] != 0;
    }
    tsr_assert(atomic_load(&c->deleting_count) >= run->count);
    atomic_fetch_sub(&c->deleting_count, run->count);
    unmark(run);
    index_unpark(c);
    if (req->status != 0) {
        atomic_store(&c->untidy,
                     true); /* rows without files do no harm, and the next open counts again */
        collect_end(run, req->status);
        return;
    }
    run->removed += run->count - failed;
    run->begun = true;
    if (run->count < SLICE || atomic_load(&c->closing) || !disk_is_fine(c)) {
        collect_end(run, 0);
        return;
    }
    run->after = run->ids[SLICE - 1];
    index_step(req, mark_step, mark_then);
}

int64_t collect_due_s(struct chunks *c, bool erase)
{
    int64_t soon = chunks_trash_now_s(c) + ERASE_AFTER_S, later = chunks_trash_later_s(c);
    return erase && soon < later ? soon : later;
}

static void discard_run(struct work *work)
{
    struct chunk_req *req = req_of(work);
    struct collect *run = run_of(req);
    struct chunk_store *store = req->chunks->store;
    if (atomic_load(&req->chunks->closing)) {
        leave_half_way(run);
        return;
    }
    for (size_t i = 0; i < run->count; i++) {
        int rv = store->ops->discard(store, CHUNK_DATA, &run->ids[i],
                                     collect_due_s(req->chunks, run->erase[i]));
        run->results[i] = rv == TSR_ENOENT ? 0 : rv;
    }
    /* A file that came back after a power cut would have no row, and be an orphan. */
    (void)store->ops->sync(store, CHUNK_DATA, run->ids, run->count);
    if (atomic_load(&req->chunks->closing)) {
        leave_half_way(run); /* the index pool may be gone soon */
        return;
    }
    index_step(req, sweep_step, sweep_then);
}

static void mark_then(struct chunk_req *req)
{
    struct collect *run = run_of(req);
    if (req->status != 0 || run->count == 0) {
        unmark(run);
        index_unpark(req->chunks);
        collect_end(run, req->status);
        return;
    }
    atomic_fetch_add(&req->chunks->deleting_count, run->count);
    if (atomic_load(&req->chunks->closing)) {
        leave_half_way(run);
        return;
    }
    disk_step(req, discard_run);
}

bool chunks_start_collect(struct chunks *c, struct chunk_collect *req)
{
    struct collect *run = calloc(1, sizeof *run);
    if (run == NULL) {
        return false;
    }
    run->for_caller = req;
    run->req.chunks = c;
    atomic_fetch_add(&c->holders, 1);
    index_step(&run->req, mark_step, mark_then);
    return true;
}

REQ_TYPE(collect)

void chunk_collect(struct chunks *c, struct chunk_collect *req)
{
    if (!collect_begin(c, req)) {
        return;
    }
    req->deleted = 0;
    if (!chunks_start_collect(c, req)) {
        req_finish(&req->base, TSR_ENOMEM);
    }
}
