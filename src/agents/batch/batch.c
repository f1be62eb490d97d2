#include "agents/batch/batch.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/sys/loop.h"

enum { SHOW_NS = 100 * 1000 * 1000, SECOND_NS = 1000 * 1000 * 1000 };

/* One pass over the items that are not done. */
struct pass {
    struct batch *b;
    bool alone;
    pthread_mutex_t lock; /* for all that follows */
    pthread_cond_t thread_ended;
    bool *done; /* one for each item */
    size_t next;
    unsigned running;
    bool stopped, no_room;
};

struct thread {
    struct work work;
    struct pass *pass;
    unsigned number;
};

static void take_items(struct work *work)
{
    const struct thread *t = container_of(work, struct thread, work);
    struct pass *p = t->pass;
    (void)pthread_mutex_lock(&p->lock);
    while (p->next < p->b->count && !p->stopped && (p->alone || !p->no_room)) {
        struct batch_item item = {.number = p->next++, .thread = t->number, .alone = p->alone};
        if (p->done[item.number]) {
            continue;
        }
        (void)pthread_mutex_unlock(&p->lock);
        enum batch_result result = p->b->work(p->b->arg, item);
        (void)pthread_mutex_lock(&p->lock);
        p->done[item.number] = result == BATCH_DONE || p->alone;
        p->stopped = p->stopped || result == BATCH_STOP;
        p->no_room = p->no_room || result == BATCH_NO_ROOM;
    }
    p->running--;
    (void)pthread_cond_signal(&p->thread_ended);
    (void)pthread_mutex_unlock(&p->lock);
}

/* Returns whether all threads have ended. */
static bool wait_a_moment(struct pass *p)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (until.tv_nsec + SHOW_NS) / SECOND_NS;
    until.tv_nsec = (until.tv_nsec + SHOW_NS) % SECOND_NS;
    (void)pthread_mutex_lock(&p->lock);
    if (p->running > 0) {
        (void)pthread_cond_clockwait(&p->thread_ended, &p->lock, CLOCK_MONOTONIC, &until);
    }
    bool ended = p->running == 0;
    (void)pthread_mutex_unlock(&p->lock);
    return ended;
}

static void run_pass(struct pass *p, unsigned count)
{
    struct thread threads[BATCH_THREADS_MAX];
    struct pool *pool = NULL;
    if (thread_pool_new(p->b->name, count, &pool) != 0) {
        tsr_out_of_memory();
    }
    p->alone = count == 1;
    p->next = 0;
    p->running = count;
    for (unsigned n = 0; n < count; n++) {
        threads[n] = (struct thread){.work.run = take_items, .pass = p, .number = n};
        pool_submit(pool, &threads[n].work);
    }
    do {
        if (p->b->show != NULL) {
            p->b->show(p->b->arg);
        }
    } while (!wait_a_moment(p));
    thread_pool_free(pool);
}

static bool has_work(const struct pass *p)
{
    for (size_t n = 0; n < p->b->count && !p->stopped; n++) {
        if (!p->done[n]) {
            return true;
        }
    }
    return false;
}

void batch_run(struct batch *b)
{
    tsr_assert(b->threads > 0 && b->threads <= BATCH_THREADS_MAX);
    struct pass p = {.b = b,
                     .lock = PTHREAD_MUTEX_INITIALIZER,
                     .thread_ended = PTHREAD_COND_INITIALIZER,
                     .done = tsr_need(calloc(b->count + 1, sizeof(bool)))};
    if (b->count > 0) {
        run_pass(&p, b->count < b->threads ? (unsigned)b->count : b->threads);
    }
    if (has_work(&p)) {
        run_pass(&p, 1);
    }
    if (p.no_room) {
        b->threads = 1;
    }
    (void)pthread_cond_destroy(&p.thread_ended);
    (void)pthread_mutex_destroy(&p.lock);
    free(p.done);
}
