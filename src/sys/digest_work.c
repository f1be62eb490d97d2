/* A run is a list of works. It is open while it waits for a chunk that was promised, and becomes
 * one work of the pool when it is closed and all its chunks are prepared. It lives in the memory of
 * its first work, so a caller that ends early has nothing to clean up. */
#include "tessera/sys/digest_work.h"

#include "tessera/base/assert.h"
#include "tessera/base/list.h"
#include "tessera/sys/digest_pool.h"

/* Those of this thread's loop. In tests, several loops may share a thread. */
static _Thread_local struct digest_work *open_runs;

/* Returns the link to the open run, which is NULL if there is none. */
static struct digest_work **find_open(const struct loop *loop, uint64_t source)
{
    struct digest_work **link = &open_runs;
    while (*link != NULL && ((*link)->loop != loop || (*link)->source != source)) {
        link = &(*link)->next_open;
    }
    return link;
}

static void hash_run(struct work *pool_work)
{
    struct digest_work *first = container_of(pool_work, struct digest_work, work);
    struct digest_input inputs[DIGEST_BATCH];
    size_t count = 0;
    for (struct digest_work *work = first; work != NULL; work = work->next) {
        if (!work->prepared) {
            work->prepare(work);
        }
        if (work->input.size > 0) {
            inputs[count++] = work->input;
        }
    }
    if (first->few && count == 1) {
        digest_batch_of_few(inputs[0].data, inputs[0].size, inputs[0].out);
    } else if (pool_for_chunk_digests(first->pool) != first->pool) {
        digest_batch_queue(inputs, count);
    } else { /* its threads may have a low priority, so others must not wait for them */
        digest_batch_of_all(inputs, count);
    }
}

static void report_run(struct work *pool_work)
{
    struct digest_work *first = container_of(pool_work, struct digest_work, work);
    for (struct digest_work *work = first; work != NULL; work = work->next) {
        work->more = work->next != NULL;
    }
    for (struct digest_work *work = first, *next; work != NULL; work = next) {
        next = work->next; /* `done` may free the work */
        work->done(work);
    }
}

/* One of the things that the run waits for has happened. */
static void advance(struct digest_work *first)
{
    if (--first->awaited == 0) {
        first->work = (struct work){.loop = first->loop, .run = hash_run, .done = report_run};
        pool_submit(pool_for_chunk_digests(first->pool), &first->work);
    }
}

static void prepare_run(struct work *pool_work)
{
    struct digest_work *work = container_of(pool_work, struct digest_work, work);
    work->prepare(work);
}

static void prepare_done(struct work *pool_work)
{
    struct digest_work *work = container_of(pool_work, struct digest_work, work);
    work->prepared = true;
    advance(work->first);
}

void digest_work_end_run(struct loop *loop, uint64_t source)
{
    struct digest_work **link = find_open(loop, source), *first = *link;
    if (first != NULL) {
        *link = first->next_open;
        timer_stop(&first->gap);
        advance(first);
    }
}

static void gap_is_over(struct timer *timer)
{
    struct digest_work *first = container_of(timer, struct digest_work, gap);
    digest_work_end_run(first->loop, first->source);
}

/* Returns the new length of the run. */
static size_t append(struct digest_work *first, struct digest_work *work)
{
    struct digest_work *last = first;
    size_t length = 2;
    for (; last->next != NULL; last = last->next) {
        length++;
    }
    tsr_assert(length <= DIGEST_BATCH);
    last->next = work;
    return length;
}

void digest_work_submit(struct pool *pool, struct digest_work *work)
{
    struct digest_work **link = find_open(work->loop, work->source), *first = *link;
    work->pool = pool;
    work->next = work->next_open = NULL;
    work->first = first != NULL ? first : work;
    work->awaited = 1;
    work->prepared = work->prepare == NULL;
    if (!work->prepared && digest_batch_is_on()) {
        work->first->awaited++;
        work->work = (struct work){.loop = work->loop, .run = prepare_run, .done = prepare_done};
        pool_submit(pool, &work->work);
    }
    if (first == NULL && work->more && digest_batch_is_on()) {
        *link = work;
        timer_init(&work->gap, work->loop, gap_is_over);
        timer_start(&work->gap, DIGEST_RUN_GAP_MS);
    } else if (first == NULL) {
        advance(work);
    } else if (append(first, work) < DIGEST_BATCH && work->more) {
        timer_start(&first->gap, DIGEST_RUN_GAP_MS);
    } else {
        digest_work_end_run(work->loop, work->source);
    }
}
