/* Takes back what this host needs from the trash and the quarantine, and what it has withheld.
 *
 * Whoever misses an object looks there at once. A pass does the same for all that is lost, so that
 * images become whole without a reader or a peer. It repeats with growing pauses as long as
 * something is lost, because read errors pass and people put files back. */
#include "chunk/recall.h"

#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "tessera/base/log.h"

enum { SLICE = 256, PAUSE_MIN_MS = 1000, PAUSE_MAX_MS = 30 * 1000, WALK_FULL = 1 };

/* --- one object ----------------------------------------------------------------------------- */

/* A deletion marks the row before it discards the file, and the store lets no discard pass between
 * this answer and the move. So no file comes back behind a deletion. */
static bool is_needed(void *arg, enum chunk_kind kind, const struct chunk_id *id)
{
    struct chunks *c = arg;
    struct kv_txn *txn;
    struct chunk_row row = {0};
    if (kind == CHUNK_MANIFEST) {
        return chunk_manifest_here(c, id);
    }
    if (kv_begin(c->index, false, &txn) != 0) {
        return false;
    }
    struct index ix = index_of(c, txn);
    int rv = index_chunk_get(&ix, id, &row);
    kv_abort(c->index, txn);
    return rv == 0 && (row.refs > 0 || row.reserved > 0);
}

bool recall_may_find(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id)
{
    return c->store->ops->may_find(c->store, kind, id);
}

/* The copy was counted as bad only because it could not be read. */
static void acquit(struct chunks *c)
{
    unsigned long long count = c->bad_count;
    while (count > 0 && !atomic_compare_exchange_weak(&c->bad_count, &count, count - 1)) {
    }
}

int recall_open(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id,
                struct chunk_place *out)
{
    int rv = c->store->ops->find(c->store, kind, id, is_needed, c, out);
    if (rv == 0 && !out->doubtful) {
        c->recall.wanted = true;
        disk_take_back(c, out->from_trash);
        if (out->was_withheld) {
            acquit(c);
        }
        return 0;
    }
    if (rv == 0 && c->store->ops->has(c->store, kind, id) == 0) {
        c->store->ops->close(c->store, out);
    } else if (rv != TSR_ENOENT) {
        return rv;
    }
    return c->store->ops->open(c->store, kind, id, out); /* another thread may have moved it back */
}

static int put_back(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id,
                    int64_t *from_trash)
{
    struct chunk_place place;
    bool recallable = recall_may_find(c, kind, id);
    int rv = c->store->ops->has(c->store, kind, id);
    if (rv != TSR_ENOENT || !recallable) {
        return rv;
    }
    rv = recall_open(c, kind, id, &place);
    if (rv != 0) {
        return rv;
    }
    bool counts = !place.doubtful;
    *from_trash = place.from_trash;
    c->store->ops->close(c->store, &place);
    return counts ? 0 : TSR_ENOENT;
}

int recall_has(struct chunks *c, enum chunk_kind kind, const struct chunk_id *id)
{
    int64_t from_trash = 0;
    return put_back(c, kind, id, &from_trash);
}

int64_t recall_chunk(struct chunks *c, const struct chunk_id *id)
{
    int64_t from_trash = 0;
    if (recall_may_find(c, CHUNK_DATA, id)) {
        (void)put_back(c, CHUNK_DATA, id, &from_trash);
    }
    return from_trash;
}

/* --- the pass ------------------------------------------------------------------------------- */

struct pass {
    struct chunk_req req;
    enum index_db db; /* DB_CHUNK for a recount, DB_LOST, and then DB_MANIFEST */
    struct chunk_id after, ids[SLICE];
    size_t count, back;
    bool more;
};

static struct pass *pass_of(struct chunk_req *req)
{
    return container_of(req, struct pass, req);
}

static int gather(void *arg, struct kv_val key, struct kv_val val)
{
    struct pass *p = arg;
    (void)val;
    if (key.size != sizeof(p->after)) {
        return TSR_ECORRUPT;
    }
    if (memcmp(key.data, &p->after, key.size) != 0) {
        memcpy(&p->ids[p->count++], key.data, key.size);
    }
    return p->count == SLICE ? WALK_FULL : 0;
}

static void read_slice(struct pass *p)
{
    struct chunks *c = p->req.chunks;
    struct kv_txn *txn;
    p->count = 0;
    p->more = false;
    if (kv_begin(c->index, false, &txn) == 0) {
        struct index ix = index_of(c, txn);
        p->more = index_walk_from(&ix, p->db, &p->after, gather, p) == WALK_FULL;
        kv_abort(c->index, txn);
    }
    p->after = p->more ? p->ids[SLICE - 1] : (struct chunk_id){0};
}

static bool chunk_is_back(struct chunks *c, const struct chunk_id *id)
{
    if (recall_has(c, CHUNK_DATA, id) != 0) {
        return false;
    }
    int rv = chunk_look(c, id, true);
    if (rv == TSR_ECORRUPT) {
        (void)chunk_quarantine(c, id);
    }
    return rv == 0 && c->store->ops->sync(c->store, CHUNK_DATA, id, 1) == 0;
}

static bool manifest_is_back(struct chunks *c, const struct chunk_id *id)
{
    if (!recall_may_find(c, CHUNK_MANIFEST, id) ||
        c->store->ops->has(c->store, CHUNK_MANIFEST, id) == 0) {
        return false;
    }
    bool back = recall_has(c, CHUNK_MANIFEST, id) == 0;
    c->recall.waiting = c->recall.waiting || !back;
    return back;
}

static bool is_news(struct pass *p, const struct chunk_id *id)
{
    struct chunks *c = p->req.chunks;
    if (p->db == DB_CHUNK) {
        return recall_has(c, CHUNK_DATA, id) == TSR_ENOENT;
    }
    return p->db == DB_LOST ? chunk_is_back(c, id) : manifest_is_back(c, id);
}

/* Whoever moves a file notes that afterwards on this thread, so the store has the last word. */
static int note_step(struct chunk_req *req, void *txn)
{
    struct pass *p = pass_of(req);
    struct chunks *c = req->chunks;
    struct index ix = index_of(c, txn);
    int rv = 0;
    for (size_t i = 0; rv == 0 && p->db != DB_MANIFEST && i < p->count; i++) {
        int has = c->store->ops->has(c->store, CHUNK_DATA, &p->ids[i]);
        if (has == (p->db == DB_LOST ? 0 : TSR_ENOENT)) {
            rv = index_chunk_lost(&ix, &p->ids[i], has != 0);
        }
    }
    return rv;
}

static void pass_end(struct pass *p)
{
    struct chunks *c = p->req.chunks;
    if (p->back > 0) {
        log_info("chunk", "lost data is back objects=%zu", p->back);
    }
    c->recall.due_ms = loop_now_ms(c->loop) + c->recall.pause_ms;
    free(p);
    c->recall.running = false;
    chunks_release_turn(c);
}

static void slice_run(struct work *work);

static void go_on(struct pass *p)
{
    struct chunks *c = p->req.chunks;
    if (c->closing || (!p->more && p->db == DB_MANIFEST)) {
        pass_end(p);
        return;
    }
    if (!p->more) {
        c->losses += p->db == DB_CHUNK; /* the replicator then looks for manifests, too */
        p->db = p->db == DB_CHUNK ? DB_LOST : DB_MANIFEST;
    }
    disk_step(&p->req, slice_run);
}

static void note_then(struct chunk_req *req)
{
    struct pass *p = pass_of(req);
    for (size_t i = 0; p->db == DB_MANIFEST && i < p->count; i++) {
        sealed_note(req->chunks, &p->ids[i]);
    }
    p->back += p->db == DB_CHUNK ? 0 : p->count;
    go_on(p);
}

static void slice_run(struct work *work)
{
    struct pass *p = pass_of(req_of(work));
    struct chunks *c = p->req.chunks;
    size_t news = 0;
    read_slice(p);
    for (size_t i = 0; i < p->count && !c->closing; i++) {
        if (is_news(p, &p->ids[i])) {
            p->ids[news++] = p->ids[i];
        }
    }
    p->count = news;
    if (news > 0 && !c->closing) {
        index_step(&p->req, note_step, note_then);
        return;
    }
    go_on(p);
}

void recall_if_due(struct chunks *c)
{
    struct recall *r = &c->recall;
    if (c->closing || !disk_is_fine(c) || atomic_exchange(&r->running, true)) {
        return;
    }
    uint64_t losses = c->losses;
    bool news = r->recount || losses != r->losses_seen || (r->wanted && c->lost_count > 0);
    bool again = (c->lost_count > 0 || r->waiting) && loop_now_ms(c->loop) >= r->due_ms;
    struct pass *p = news || again ? calloc(1, sizeof(*p)) : NULL;
    if (p == NULL) {
        r->running = false;
        return;
    }
    r->pause_ms = news ? PAUSE_MIN_MS : r->pause_ms + r->pause_ms / 2 + PAUSE_MIN_MS;
    r->pause_ms = r->pause_ms < PAUSE_MAX_MS ? r->pause_ms : PAUSE_MAX_MS;
    r->losses_seen = losses;
    r->wanted = false;
    r->waiting = false;
    p->req.chunks = c;
    p->db = atomic_exchange(&r->recount, false) ? DB_CHUNK : DB_LOST;
    c->holders += HOLD_TURN;
    disk_step(&p->req, slice_run);
}
