/* get takes a buffer from the cache or maps memory, and put keeps or unmaps it.
 *
 * A waiter gets its buffer in `serve`, which runs inside put and poll. If its callback puts and
 * gets again, `serve` is not called recursively. While somebody waits, bufpool_get returns NULL, so
 * that nobody overtakes the waiters.
 *
 * Pools share a budget without a lock. A pool whose waiters only lack budget sets `starved`, and
 * then checks the budget again. Whoever returns bytes does so first, and then checks `starved`.
 * Both are sequentially consistent, so at least one of the two notices the other. */
#include "tessera/base/bufpool.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/poison.h"

enum {
    HUGE_PAGE = 2 * 1024 * 1024,
    RED_ZONE = POISON_WORKS * 64 * 1024, /* behind a buffer, where the next one could begin */
};

struct bufpool {
    struct bufpool_options options;
    size_t in_use;
    struct buf_cache own_cache;
    struct list waiters;
    bool serving;
    atomic_bool starved;
};

/* --- the cache ------------------------------------------------------------------------------ */

/* The sanitizer would keep the poison for whatever is mapped at this address next. */
static void unmap(void *memory, size_t bytes)
{
    unpoison(memory, bytes + RED_ZONE);
    tsr_assert(munmap(memory, bytes + RED_ZONE) == 0);
}

static void *cache_take(struct buf_cache *c)
{
    pthread_mutex_lock(&c->lock);
    void *buffer = poison_pop(&c->first, c->buffer_bytes);
    if (buffer != NULL) {
        c->count--;
        c->idle = c->idle < c->count ? c->idle : c->count;
    }
    pthread_mutex_unlock(&c->lock);
    return buffer;
}

/* False: the cache is full. */
static bool cache_keep(struct buf_cache *c, void *buffer)
{
    pthread_mutex_lock(&c->lock);
    bool kept = c->count < c->count_max;
    if (kept) {
        poison_push(&c->first, buffer, c->buffer_bytes);
        c->count++;
    }
    pthread_mutex_unlock(&c->lock);
    return kept;
}

/* With the lock. Unmaps all but the @keep buffers that were used last. */
static void cache_trim(struct buf_cache *c, size_t keep)
{
    void *kept = NULL;
    size_t bytes = c->buffer_bytes;
    for (size_t i = 0; i < keep && c->first != NULL; i++) {
        poison_push(&kept, poison_pop(&c->first, bytes), bytes);
    }
    for (; c->first != NULL; c->count--) {
        unmap(poison_pop(&c->first, bytes), bytes);
    }
    while (kept != NULL) {
        poison_push(&c->first, poison_pop(&kept, bytes), bytes);
    }
    c->idle = c->count;
}

static void cache_join(struct buf_cache *c, const struct bufpool_options *pool)
{
    pthread_mutex_lock(&c->lock);
    tsr_assert(c->pools == 0 || c->buffer_bytes == pool->buffer_bytes);
    if (c->pools == 0) { /* the threads of other pools read it without the lock */
        c->buffer_bytes = pool->buffer_bytes;
    }
    c->count_max += pool->cached_max;
    c->pools++;
    pthread_mutex_unlock(&c->lock);
}

static void cache_leave(struct buf_cache *c, const struct bufpool_options *pool)
{
    pthread_mutex_lock(&c->lock);
    c->count_max -= pool->cached_max;
    c->pools--;
    cache_trim(c, c->count_max);
    pthread_mutex_unlock(&c->lock);
}

/* --- budgets and pools ---------------------------------------------------------------------- */

void buf_budget_init(struct buf_budget *budget, size_t limit_bytes)
{
    budget->limit = limit_bytes;
    atomic_init(&budget->used, 0);
    atomic_init(&budget->starved, 0);
    budget->count = 0;
    budget->cache = (struct buf_cache){.lock = PTHREAD_MUTEX_INITIALIZER};
}

size_t buf_budget_used(struct buf_budget *budget)
{
    return atomic_load(&budget->used);
}

static bool budget_take(struct buf_budget *budget, size_t bytes)
{
    if (budget == NULL) {
        return true;
    }
    size_t used = atomic_load(&budget->used);
    do {
        if (bytes > budget->limit || used > budget->limit - bytes) {
            return false;
        }
    } while (!atomic_compare_exchange_weak(&budget->used, &used, used + bytes));
    return true;
}

static bool budget_has_room(struct buf_budget *budget, size_t bytes)
{
    return bytes <= budget->limit && atomic_load(&budget->used) <= budget->limit - bytes;
}

static void set_starved(struct bufpool *p, bool starved)
{
    if (p->options.budget != NULL && atomic_exchange(&p->starved, starved) != starved) {
        if (starved) {
            atomic_fetch_add(&p->options.budget->starved, 1);
        } else {
            atomic_fetch_sub(&p->options.budget->starved, 1);
        }
    }
}

static void nudge(struct bufpool *p)
{
    if (p->options.nudge != NULL) {
        p->options.nudge(p->options.nudge_arg);
    }
}

/* @from may be NULL. */
static void budget_return(struct buf_budget *budget, const struct bufpool *from, size_t bytes)
{
    if (budget == NULL) {
        return;
    }
    atomic_fetch_sub(&budget->used, bytes);
    if (atomic_load(&budget->starved) == 0) {
        return;
    }
    for (unsigned i = 0; i < budget->count; i++) {
        struct bufpool *p = budget->pools[i];
        if (p != from && atomic_load(&p->starved)) {
            nudge(p); /* the mark stays until its owner has looked, whoever takes the bytes */
        }
    }
}

int bufpool_new(const struct bufpool_options *options, struct bufpool **pool_out)
{
    if (options->buffer_bytes == 0 || options->count_max == 0 ||
        options->buffer_bytes > SIZE_MAX / 2 / options->count_max) {
        return TSR_EINVAL;
    }
    if (options->budget != NULL && options->budget->count == BUDGET_POOLS_MAX) {
        return TSR_EINVAL;
    }
    struct bufpool *p = calloc(1, sizeof(*p));
    if (p == NULL) {
        return TSR_ENOMEM;
    }
    p->options = *options;
    p->own_cache = (struct buf_cache){.lock = PTHREAD_MUTEX_INITIALIZER};
    p->options.cache = options->cache != NULL ? options->cache : &p->own_cache;
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    p->options.buffer_bytes = (options->buffer_bytes + page - 1) / page * page;
    cache_join(p->options.cache, &p->options);
    list_init(&p->waiters);
    atomic_init(&p->starved, false);
    if (options->budget != NULL) {
        options->budget->pools[options->budget->count++] = p;
    }
    *pool_out = p;
    return 0;
}

static void forget(struct buf_budget *budget, const struct bufpool *p)
{
    for (unsigned i = 0; i < budget->count; i++) {
        if (budget->pools[i] == p) {
            budget->pools[i] = budget->pools[--budget->count];
            return;
        }
    }
}

void bufpool_free(struct bufpool *p)
{
    if (p == NULL) {
        return;
    }
    tsr_assert(p->in_use == 0);
    tsr_assert(list_empty(&p->waiters));
    set_starved(p, false);
    cache_leave(p->options.cache, &p->options);
    if (p->options.budget != NULL) {
        forget(p->options.budget, p);
    }
    free(p);
}

/* Large buffers begin on a boundary of huge pages and ask for them. A buffer that was just mapped
 * is filled once, and with small pages the page faults would take longer than the copy. NULL: the
 * system has no memory. */
static void *map(size_t bytes)
{
    size_t more = bytes >= HUGE_PAGE ? HUGE_PAGE : 0;
    uint8_t *p =
        mmap(NULL, bytes + more, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (p == MAP_FAILED || more == 0) {
        return p == MAP_FAILED ? NULL : p;
    }
    size_t before = (HUGE_PAGE - (uintptr_t)p % HUGE_PAGE) % HUGE_PAGE;
    /* What cannot be unmapped, as the kernel allows no more maps, stays unused and takes no memory.
     */
    if (before > 0) {
        (void)munmap(p, before);
    }
    (void)munmap(p + before + bytes, more - before);
    (void)madvise(p + before, bytes, MADV_HUGEPAGE); /* a system without them is only slower */
    return p + before;
}

/* A fork during direct I/O can leave the data in the child's pages: see open(2). */
static void *map_for_io(size_t bytes)
{
    void *memory = map(bytes + RED_ZONE);
    if (memory != NULL) {
        (void)madvise(memory, bytes, MADV_DONTFORK);
    }
    return poison_rest(memory, bytes, bytes + RED_ZONE);
}

void *buf_cache_get(struct buf_cache *c)
{
    void *buffer = cache_take(c);
    return buffer != NULL ? buffer : map_for_io(c->buffer_bytes);
}

void buf_cache_put(struct buf_cache *c, void *buffer)
{
    if (!cache_keep(c, buffer)) {
        unmap(buffer, c->buffer_bytes);
    }
}

void *buf_budget_map(struct buf_budget *budget, size_t bytes)
{
    if ((budget != NULL && atomic_load(&budget->starved) > 0) || !budget_take(budget, bytes)) {
        return NULL;
    }
    void *memory = map_for_io(bytes);
    if (memory == NULL) {
        budget_return(budget, NULL, bytes);
    }
    return memory;
}

void buf_budget_unmap(struct buf_budget *budget, void *memory, size_t bytes)
{
    unmap(memory, bytes);
    budget_return(budget, NULL, bytes);
}

/* *no_memory: the system had none, and buffers that other pools return do not change that. */
static void *take(struct bufpool *p, bool *no_memory)
{
    *no_memory = false;
    if (p->in_use == p->options.count_max ||
        !budget_take(p->options.budget, p->options.buffer_bytes)) {
        return NULL;
    }
    void *buffer = buf_cache_get(p->options.cache);
    if (buffer == NULL) {
        budget_return(p->options.budget, p, p->options.buffer_bytes);
        *no_memory = true;
        return NULL;
    }
    p->in_use++;
    return buffer;
}

static void give_back(struct bufpool *p, void *buffer)
{
    tsr_assert(p->in_use > 0);
    p->in_use--;
    buf_cache_put(p->options.cache, buffer);
    budget_return(p->options.budget, p, p->options.buffer_bytes);
}

static bool held_by_budget(const struct bufpool *p)
{
    return p->options.budget != NULL && !list_empty(&p->waiters) &&
           p->in_use < p->options.count_max;
}

/* Gives the waiters what is available. */
static void serve(struct bufpool *p)
{
    if (p->serving) {
        return;
    }
    bool no_memory = false;
    p->serving = true;
    while (!list_empty(&p->waiters)) {
        void *buffer = take(p, &no_memory);
        if (buffer == NULL) {
            break;
        }
        struct list *node = list_pop(&p->waiters);
        struct bufpool_waiter *waiter = container_of(node, struct bufpool_waiter, node);
        waiter->cb(waiter, buffer);
    }
    p->serving = false;
    bool starved = held_by_budget(p);
    set_starved(p, starved);
    if (starved && !no_memory && budget_has_room(p->options.budget, p->options.buffer_bytes)) {
        nudge(p); /* it came between our check and our mark */
    }
}

void *bufpool_get(struct bufpool *p)
{
    bool no_memory;
    return list_empty(&p->waiters) ? take(p, &no_memory) : NULL;
}

void bufpool_put(struct bufpool *p, void *buffer)
{
    give_back(p, buffer);
    serve(p);
}

bool bufpool_charge(struct bufpool *p, size_t bytes)
{
    return budget_take(p->options.budget, bytes);
}

void bufpool_refund(struct bufpool *p, size_t bytes)
{
    budget_return(p->options.budget, NULL, bytes);
}

void bufpool_wait(struct bufpool *p, struct bufpool_waiter *waiter)
{
    tsr_assert(waiter->cb != NULL);
    list_push(&p->waiters, &waiter->node);
    if (held_by_budget(p)) {
        set_starved(p, true);
        if (budget_has_room(p->options.budget, p->options.buffer_bytes)) {
            nudge(p);
        }
    }
}

void bufpool_unwait(struct bufpool *p, struct bufpool_waiter *waiter)
{
    list_remove(&waiter->node);
    if (list_empty(&p->waiters)) {
        set_starved(p, false);
    }
}

void buf_cache_shrink(struct buf_cache *c)
{
    pthread_mutex_lock(&c->lock);
    if (++c->shrinks >= c->pools) { /* a round has one call for each pool */
        c->shrinks = 0;
        cache_trim(c, c->count - c->idle);
    }
    pthread_mutex_unlock(&c->lock);
}

void bufpool_shrink(struct bufpool *p)
{
    buf_cache_shrink(p->options.cache);
}

void bufpool_poll(struct bufpool *p)
{
    serve(p);
}

size_t bufpool_buffer_bytes(const struct bufpool *p)
{
    return p->options.buffer_bytes;
}

bool bufpool_wanted(const struct bufpool *p)
{
    return !list_empty(&p->waiters) ||
           (p->options.budget != NULL && atomic_load(&p->options.budget->starved) != 0);
}

bool bufpool_crowded(struct bufpool *p, unsigned part)
{
    struct buf_budget *budget = p->options.budget;
    return p->in_use * part >= p->options.count_max ||
           (budget != NULL && atomic_load(&budget->used) * part >= budget->limit);
}

size_t bufpool_in_use(const struct bufpool *p)
{
    return p->in_use;
}
