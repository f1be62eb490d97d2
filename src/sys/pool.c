/* The real pool: POSIX threads that take works in the order of submission. If works come through
 * several lanes, the lanes alternate. */
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/err.h"
#include "tessera/base/list.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/sys/digest_pool.h"
#include "tessera/sys/loop.h"
#include "tessera/sys/scheduling.h"

enum { THREAD_NAME = 16, HOST_NAME = 64, LANES = 64, READ_LANES = 4, DIGEST_BATCHES_MAX = 4 };

struct lane {
    struct pool base;
    struct thread_pool *pool;
    struct list node; /* among the busy lanes, if it has works */
    struct work *head, *tail;
};

struct thread_pool {
    struct lane lanes[LANES + READ_LANES]; /* the first one is the pool itself */
    void (*prioritize)(void);              /* each thread calls it first; may be NULL */
    struct pool *digests;                  /* see digest_pool.h; may be NULL */
    atomic_uint signalling;                /* submitters, whose work may have ended already */
    pthread_mutex_t lock;                  /* guards all below but the names */
    pthread_cond_t some;                   /* the queue is not empty, or stopping */
    struct list busy;
    size_t depth;
    bool stopping;
    unsigned count;
    pthread_t *threads;
    char name[THREAD_NAME];
    char host[HOST_NAME];
};

static struct thread_pool *self(struct pool *pool)
{
    return container_of(pool, struct lane, base)->pool;
}

static void run_done(struct task *task)
{
    struct work *work = container_of(task, struct work, task);
    loop_arrived(work->loop);
    work->done(work);
}

static void op_submit(struct pool *pool, struct work *work)
{
    struct thread_pool *p = self(pool);
    struct lane *lane = container_of(pool, struct lane, base);
    tsr_assert(work->run != NULL && (work->loop == NULL || work->done != NULL));
    if (work->loop != NULL) {
        loop_expect(work->loop);
    }
    work->next = NULL;
    pthread_mutex_lock(&p->lock);
    if (lane->head == NULL) {
        lane->head = work;
        list_push(&p->busy, &lane->node);
    } else {
        lane->tail->next = work;
    }
    lane->tail = work;
    p->depth++;
    atomic_fetch_add(&p->signalling, 1);
    pthread_mutex_unlock(&p->lock);
    pthread_cond_signal(&p->some); /* so that the thread that wakes finds the lock free */
    atomic_fetch_sub(&p->signalling, 1);
}

static size_t op_depth(struct pool *pool)
{
    struct thread_pool *p = self(pool);
    pthread_mutex_lock(&p->lock);
    size_t depth = p->depth;
    pthread_mutex_unlock(&p->lock);
    return depth;
}

/* Called with the lock held; NULL when stopping and nothing is left. */
static struct work *next_work(struct thread_pool *p)
{
    while (list_empty(&p->busy)) {
        if (p->stopping) {
            return NULL;
        }
        pthread_cond_wait(&p->some, &p->lock);
    }
    struct lane *lane = container_of(list_pop(&p->busy), struct lane, node);
    struct work *work = lane->head;
    lane->head = work->next;
    if (lane->head != NULL) {
        list_push(&p->busy, &lane->node);
    }
    return work;
}

static void *thread_main(void *arg)
{
    struct thread_pool *p = arg;
    (void)pthread_setname_np(pthread_self(), p->name);
    log_set_host(p->host);
    if (p->prioritize != NULL) {
        p->prioritize();
    }
    pthread_mutex_lock(&p->lock);
    for (struct work *work = next_work(p); work != NULL; work = next_work(p)) {
        pthread_mutex_unlock(&p->lock);
        struct loop *loop = work->loop; /* without a loop, `run` may free the work */
        work->run(work);
        pthread_mutex_lock(&p->lock);
        p->depth--; /* before the completion, so that its receiver sees the new depth */
        if (loop != NULL) {
            pthread_mutex_unlock(&p->lock);
            work->task.run = run_done;
            loop_post(loop, &work->task);
            pthread_mutex_lock(&p->lock);
        }
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

static const struct pool_ops thread_pool_ops = {.submit = op_submit, .depth = op_depth};

int thread_pool_grow(struct pool *pool, unsigned threads)
{
    struct thread_pool *p = self(pool);
    pthread_mutex_lock(&p->lock);
    pthread_t *more =
        threads > p->count && !p->stopping ? realloc(p->threads, threads * sizeof(*more)) : NULL;
    if (more != NULL) {
        p->threads = more;
        while (p->count < threads && pthread_create(&more[p->count], NULL, thread_main, p) == 0) {
            p->count++;
        }
    }
    int rv = p->count >= threads ? 0 : TSR_ENOMEM;
    pthread_mutex_unlock(&p->lock);
    return rv;
}

static int pool_new(const char *name, unsigned threads, void (*prioritize)(void),
                    struct pool **pool_out)
{
    tsr_assert(threads > 0);
    struct thread_pool *p = calloc(1, sizeof(*p));
    if (p == NULL) {
        return TSR_ENOMEM;
    }
    for (size_t n = 0; n < array_len(p->lanes); n++) {
        p->lanes[n] = (struct lane){.base.ops = &thread_pool_ops, .pool = p};
    }
    struct pool *pool = &p->lanes[0].base;
    list_init(&p->busy);
    p->prioritize = prioritize;
    (void)pthread_mutex_init(&p->lock, NULL);
    (void)pthread_cond_init(&p->some, NULL);
    (void)str_copy(p->name, sizeof(p->name), name);
    (void)str_copy(p->host, sizeof(p->host), log_host());
    if (thread_pool_grow(pool, threads) != 0) {
        thread_pool_free(pool);
        return TSR_ENOMEM;
    }
    *pool_out = pool;
    return 0;
}

int thread_pool_new(const char *name, unsigned threads, struct pool **pool_out)
{
    return pool_new(name, threads, NULL, pool_out);
}

int thread_pool_new_batch(const char *name, unsigned threads, struct pool **pool_out)
{
    return pool_new(name, threads, scheduling_set_batch, pool_out);
}

int thread_pool_new_background(const char *name, unsigned threads, struct pool **pool_out)
{
    return pool_new(name, threads, scheduling_set_background, pool_out);
}

struct pool *thread_pool_lane(struct pool *pool, const char *name)
{
    if (pool->ops != &thread_pool_ops) {
        return pool;
    }
    /* The first lane is left to work that names nobody, such as the cluster's own. */
    return &self(pool)->lanes[1 + crc32c(0, name, strlen(name)) % (LANES - 1)].base;
}

int thread_pool_add_digest_threads(struct pool *pool)
{
    struct thread_pool *p = self(pool);
    unsigned batches = p->count < DIGEST_BATCHES_MAX ? p->count : DIGEST_BATCHES_MAX;
    if (!digest_batch_is_on()) {
        return 0;
    }
    return pool_new("sha256", batches * DIGEST_BATCH_WIDEST, p->prioritize, &p->digests);
}

struct pool *pool_for_chunk_digests(struct pool *pool)
{
    if (pool->ops != &thread_pool_ops || self(pool)->digests == NULL) {
        return pool;
    }
    ptrdiff_t lane = container_of(pool, struct lane, base) - self(pool)->lanes;
    return &self(self(pool)->digests)->lanes[lane].base;
}

struct pool *pool_lane_for_reads(struct pool *pool, unsigned number)
{
    if (pool->ops != &thread_pool_ops) {
        return pool;
    }
    return &self(pool)->lanes[LANES + number % READ_LANES].base;
}

unsigned pool_thread_count(struct pool *pool)
{
    if (pool->ops != &thread_pool_ops) {
        return 1;
    }
    struct thread_pool *p = self(pool);
    pthread_mutex_lock(&p->lock);
    unsigned count = p->count;
    pthread_mutex_unlock(&p->lock);
    return count;
}

static void stop_and_free(struct thread_pool *p)
{
    pthread_mutex_lock(&p->lock);
    p->stopping = true;
    pthread_cond_broadcast(&p->some);
    pthread_mutex_unlock(&p->lock);
    for (unsigned i = 0; i < p->count; i++) {
        tsr_assert(pthread_join(p->threads[i], NULL) == 0);
    }
    tsr_assert(p->depth == 0);
    while (atomic_load(&p->signalling) > 0) {
        (void)sched_yield();
    }
    pthread_cond_destroy(&p->some);
    pthread_mutex_destroy(&p->lock);
    free(p->threads);
    free(p);
}

void thread_pool_free(struct pool *pool)
{
    if (pool == NULL) {
        return;
    }
    if (self(pool)->digests != NULL) {
        stop_and_free(self(self(pool)->digests));
    }
    stop_and_free(self(pool));
}
