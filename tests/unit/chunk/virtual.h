/* One thread that plays a loop and its pools on a virtual clock: which of the ready things runs
 * next is drawn from a seed, so that a test meets many orders and can repeat each. */
#ifndef TEST_CHUNK_VIRTUAL_H
#define TEST_CHUNK_VIRTUAL_H

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/sys/loop.h"

enum { VIRTUAL_POOLS = 3 };

struct virtual;
struct virtual_pool {
    struct pool base;
    struct virtual *v;
    struct work *head, *tail;
    size_t depth;
    bool running;
};

struct virtual
{
    struct loop loop;
    uint64_t now_ns, rng, steps;
    bool fast; /* threads so fast that a work is done before its submit returns, if they are idle */
    bool idle; /* the loop's thread is; then a task that a work posts is over before the post
                  returns */
    void (*around)(bool begins); /* called before and after each work of a pool; may be NULL */
    struct task *head, *tail;
    struct timer_heap timers;
    struct virtual_pool pools[VIRTUAL_POOLS];
};

uint64_t virtual_random(struct virtual *v);
int64_t virtual_wall(struct loop *loop);
size_t virtual_depth(struct pool *pool);
void virtual_run_work(struct virtual_pool *p);
void virtual_submit(struct pool *pool, struct work *work);
void virtual_init(struct virtual *v, uint64_t seed);
void virtual_run_task(struct virtual *v);

/* Run one ready thing; false: nothing is ready but timers. */
bool virtual_ready_step(struct virtual *v);

/* The same, or the next timer if it is due before @until_ns; false: nothing before then. */
bool virtual_step(struct virtual *v, uint64_t until_ns);
void virtual_sleep(struct virtual *v, uint64_t ms);
void virtual_until(struct virtual *v, const bool *done);

/* A crash: everything that waits is forgotten. */
void virtual_forget(struct virtual *v);

#endif
