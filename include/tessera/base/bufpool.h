/* Large buffers of one size, limited in number. This limit is all the back-pressure there is.
 *
 * The memory is page-aligned and comes directly from the system. The pool keeps a small cache, and
 * returns other buffers to the system when they are freed. bufpool_shrink returns cached buffers
 * that are idle, so that an idle host uses little memory. An empty pool returns NULL, and a caller
 * that must continue queues a waiter.
 *
 * A pool has one owner (one loop). Pools of several loops may share a `struct buf_budget`. The
 * memory in use then never exceeds the budget's limit. Life: budget_init -> new (all pools, before
 * threads start) -> get/put/wait -> free. */
#ifndef TESSERA_BASE_BUFPOOL_H
#define TESSERA_BASE_BUFPOOL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/list.h"

struct bufpool;

enum { BUDGET_POOLS_MAX = 256 };

/* Free buffers of one size. If each of a hundred loops kept its own, they would add up to much more
 * than was ever in use at once. So pools can share a cache, and then map a new buffer only if none
 * of them has a free one. It begins as zeros, except for the lock. Thread: any. */
struct buf_cache {
    pthread_mutex_t lock;
    void *first; /* each buffer begins with a pointer to the next one */
    size_t buffer_bytes, count, count_max;
    size_t idle; /* so many were not needed in this round of bufpool_shrink */
    unsigned pools, shrinks;
};

/* For a cache without pools, whose owner has set `buffer_bytes` and `count_max`. These work like
 * bufpool_get, bufpool_put and bufpool_shrink, but set no limit. */
void *buf_cache_get(struct buf_cache *cache);
void buf_cache_put(struct buf_cache *cache, void *buffer);
void buf_cache_shrink(struct buf_cache *cache);

/* Bytes that several pools share. Thread: any, except init and bufpool_new. */
struct buf_budget {
    size_t limit;
    atomic_size_t used;
    atomic_uint starved; /* pools whose waiters only wait for the budget */
    unsigned count;
    struct bufpool *pools[BUDGET_POOLS_MAX];
    struct buf_cache cache; /* for those of them that name it in their options */
};
void buf_budget_init(struct buf_budget *budget, size_t limit_bytes);
size_t buf_budget_used(struct buf_budget *budget);
/* Page-aligned memory for a thread that has no pool, and can do without. NULL if the budget or the
 * system has no room, or if a pool waits for room. @budget NULL: there is no limit. */
void *buf_budget_map(struct buf_budget *budget, size_t bytes);
void buf_budget_unmap(struct buf_budget *budget, void *memory, size_t bytes);

struct bufpool_options {
    size_t buffer_bytes;       /* rounded up to whole pages */
    size_t count_max;          /* buffers in use at once */
    size_t cached_max;         /* free buffers kept */
    struct buf_budget *budget; /* or NULL */
    struct buf_cache *cache;   /* which grows by cached_max; NULL: the pool has its own */
    /* Called from any thread when the budget has room again for this pool's waiters. Make the
     * owner's thread call bufpool_poll, for example by posting a task. The pool may call it once
     * more before that has happened. Needed when several pools share a budget. */
    void (*nudge)(void *arg);
    void *nudge_arg;
};

/* Waits for one buffer. The caller may not touch it until it was called or taken back. */
struct bufpool_waiter {
    struct list node;
    void (*cb)(struct bufpool_waiter *waiter, void *buffer);
};

/* Returns 0, TSR_EINVAL or TSR_ENOMEM. */
int bufpool_new(const struct bufpool_options *options, struct bufpool **pool_out);
/* All buffers must be back, and nobody may wait (asserted). The threads of other pools with the
 * same budget must have ended. */
void bufpool_free(struct bufpool *pool);

/* Returns a buffer of bufpool_buffer_bytes() with undefined content. NULL: the pool or the budget
 * is exhausted, the system has no memory, or others are already waiting. */
void *bufpool_get(struct bufpool *pool);
/* Returns a buffer. This may call the first waiters. */
void bufpool_put(struct bufpool *pool, void *buffer);

/* Counts other memory towards the pool's budget, until it is refunded. False: the budget has no
 * room for it. Thread: any. */
bool bufpool_charge(struct bufpool *pool, size_t bytes);
void bufpool_refund(struct bufpool *pool, size_t bytes);

/* Queues @waiter, first come first served. Its callback gets a buffer from within a later
 * bufpool_put or bufpool_poll. Call it only after bufpool_get has returned NULL. */
void bufpool_wait(struct bufpool *pool, struct bufpool_waiter *waiter);
/* Takes a waiter back. Does nothing if its callback has run. */
void bufpool_unwait(struct bufpool *pool, struct bufpool_waiter *waiter);
/* Serves waiters as far as there is room; call it after a nudge. If the system is out of memory and
 * no buffer is in use, nothing else wakes the waiters, so call it from a slow timer as well. */
void bufpool_poll(struct bufpool *pool);

/* Returns cached buffers to the system that were not needed since the last call. Call it every few
 * seconds. */
void bufpool_shrink(struct bufpool *pool);

/* Whether somebody waits for a buffer of this pool, or another pool waits for the shared budget. */
bool bufpool_wanted(const struct bufpool *pool);

/* Whether at least one in @part of what this pool can have is in use, counted in buffers or in
 * bytes of the budget. */
bool bufpool_crowded(struct bufpool *pool, unsigned part);

size_t bufpool_buffer_bytes(const struct bufpool *pool);
size_t bufpool_in_use(const struct bufpool *pool);

#endif
