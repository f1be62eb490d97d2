/* How requests of the chunk service move between threads: see chunks.h.
 *
 * The index thread takes all waiting requests at once and runs their steps in one transaction. If
 * a step fails, the transaction is repeated with the first request alone, so that the others do
 * not fail with it. */
#include "chunk/chunks.h"

enum { BATCH_MAX = 512 };

void index_step(struct chunk_req *req, int (*step)(struct chunk_req *, void *),
                void (*then)(struct chunk_req *))
{
    struct chunks *c = req->chunks;
    req->step = step;
    req->then = then;
    req->status = 0;
    req->next = atomic_load(&c->queue);
    while (!atomic_compare_exchange_weak(&c->queue, &req->next, req)) {
    }
    if (!atomic_exchange(&c->turn_queued, true)) {
        /* Two works take turns, because the previous one may still be running after it reset the
         * flag. That one may also end the last request, and with it the owner's need of the
         * service, before this one runs. */
        (void)atomic_fetch_add(&c->holders, HOLD_TURN);
        pool_submit(c->options.index_pool, &c->turns[c->turn_count++ % 2].work);
    }
}

void pool_step(struct chunk_req *req, struct pool *pool, void (*run)(struct work *))
{
    req->work.loop = NULL; /* the run itself passes the request on as its last act */
    req->work.run = run;
    req->work.done = NULL;
    pool_submit(pool, &req->work);
}

void disk_step(struct chunk_req *req, void (*run)(struct work *))
{
    pool_step(req, req->chunks->options.disk_pool, run);
}

static void finish_task(struct task *task)
{
    struct work *work = container_of(task, struct work, task);
    struct chunk_req *req = req_of(work);
    loop_arrived(req->loop);
    req->deliver(req);
}

void req_finish(struct chunk_req *req, int status)
{
    req->status = status;
    req->work.task.run = finish_task;
    loop_post(req->loop, &req->work.task);
}

void req_finish_then(struct chunk_req *req)
{
    req_finish(req, req->status);
}

bool req_begin(struct chunks *c, struct chunk_req *req, struct loop *loop,
               void (*deliver)(struct chunk_req *))
{
    req->chunks = c;
    req->loop = loop;
    req->deliver = deliver;
    req->cause = 0;
    loop_expect(req->loop);
    if (atomic_load(&c->closing)) {
        req_finish(req, TSR_ECANCELED);
        return false;
    }
    return true;
}

/* Returns the waiting requests, oldest first. */
static struct chunk_req *take_queue(struct chunks *c)
{
    struct chunk_req *newest = atomic_exchange(&c->queue, NULL), *list = NULL;
    while (newest != NULL) {
        struct chunk_req *next = newest->next;
        newest->next = list;
        list = newest;
        newest = next;
    }
    return list;
}

static int count_rows(struct chunks *c, struct kv_txn *txn, enum index_db db, atomic_ullong *out)
{
    uint64_t n;
    int rv = kv_count(c->index, txn, db, &n);
    if (rv == 0) {
        atomic_store(out, n);
    }
    return rv;
}

void index_count_rows(struct chunks *c, struct kv_txn *txn)
{
    (void)count_rows(c, txn, DB_CHUNK, &c->chunk_count);
    (void)count_rows(c, txn, DB_MANIFEST, &c->manifest_count);
    (void)count_rows(c, txn, DB_RESERVATION, &c->reserved_count);
    (void)count_rows(c, txn, DB_LOST, &c->lost_count);
    (void)count_rows(c, txn, DB_ORPHAN, &c->orphan_count);
    (void)count_rows(c, txn, DB_LOOSE, &c->loose_count);
}

/* Runs the steps of the first @n requests of @list in one transaction. A step that must wait leaves
 * the status STEP_PARK. */
static int run_batch(struct chunks *c, struct chunk_req *list, unsigned n)
{
    struct kv_txn *txn;
    c->sync_wanted = c->committed = false;
    int rv = chunks_await_index(c);
    if (rv != 0) {
        return rv;
    }
    rv = kv_begin(c->index, true, &txn);
    if (rv != 0) {
        return rv;
    }
    for (struct chunk_req *req = list; n > 0; req = req->next, n--) {
        req->status = 0;
        rv = req->step(req, txn);
        if (rv == STEP_PARK) {
            req->status = STEP_PARK;
        } else if (rv != 0) {
            kv_abort(c->index, txn);
            return rv;
        }
    }
    index_count_rows(c, txn);
    rv = kv_commit(c->index, txn);
    c->committed = rv == 0;
    if (rv == 0 && c->sync_wanted) {
        rv = kv_sync(c->index);
        if (rv != 0) { /* nobody knows what is on disk now, so the next start checks the index */
            atomic_store(&c->untidy, true);
        }
    }
    return rv;
}

/* The commit succeeded, or failed for all. Either way each request goes on. */
static struct chunk_req *pass_on(struct chunks *c, struct chunk_req *list, unsigned n, int rv)
{
    while (n-- > 0) {
        struct chunk_req *req = list;
        list = req->next;
        if (rv != 0) {
            req->status = rv;
        }
        if (req->status == STEP_PARK) {
            req->next = c->parked;
            c->parked = req;
        } else {
            req->then(req);
        }
    }
    return list;
}

void index_turn_run(struct work *work)
{
    struct chunks *c = container_of(work, struct index_turn, work)->chunks;
    atomic_store(&c->turn_queued, false);
    struct chunk_req *list = take_queue(c);
    while (list != NULL) {
        unsigned n = 0;
        for (struct chunk_req *r = list; r != NULL && n < BATCH_MAX; r = r->next) {
            n++;
        }
        int rv = run_batch(c, list, n);
        if (rv != 0 && n > 1 && !c->committed) { /* a committed transaction must never run twice */
            n = 1; /* run the first one alone, so that the others do not fail with it */
            rv = run_batch(c, list, n);
        }
        list = pass_on(c, list, n, rv);
    }
    chunks_release_turn(c);
}

void index_unpark(struct chunks *c)
{
    struct chunk_req *list = c->parked;
    c->parked = NULL;
    while (list != NULL) {
        struct chunk_req *next = list->next;
        index_step(list, list->step, list->then);
        list = next;
    }
}
