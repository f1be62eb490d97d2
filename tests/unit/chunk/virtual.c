#include "virtual.h"

uint64_t virtual_random(struct virtual *v)
{
    v->rng ^= v->rng << 13;
    v->rng ^= v->rng >> 7;
    v->rng ^= v->rng << 17;
    return v->rng;
}

static struct virtual *virtual_of(struct loop *loop)
{
    return container_of(loop, struct virtual, loop);
}

static uint64_t virtual_now(struct loop *loop)
{
    return virtual_of(loop)->now_ns;
}

int64_t virtual_wall(struct loop *loop)
{
    return (int64_t)(virtual_of(loop)->now_ns / 1000);
}

static void virtual_post(struct loop *loop, struct task *task)
{
    struct virtual *v = virtual_of(loop);
    task->next = NULL;
    if (v->idle && v->head == NULL) {
        v->idle = false;
        task->run(task);
        v->idle = true;
        return;
    }
    if (v->head == NULL) {
        v->head = task;
    } else {
        v->tail->next = task;
    }
    v->tail = task;
}

static void virtual_timer_start(struct loop *loop, struct timer *timer)
{
    timer_heap_add(&virtual_of(loop)->timers, timer);
}

static void virtual_timer_stop(struct loop *loop, struct timer *timer)
{
    timer_heap_remove(&virtual_of(loop)->timers, timer);
}

static void virtual_bytes(struct loop *loop, void *out, size_t size)
{
    uint8_t *p = out;
    for (size_t i = 0; i < size; i++) {
        p[i] = (uint8_t)virtual_random(virtual_of(loop));
    }
}

size_t virtual_depth(struct pool *pool)
{
    return container_of(pool, struct virtual_pool, base)->depth;
}

static void virtual_work_done(struct task *task)
{
    struct work *work = container_of(task, struct work, task);
    work->done(work);
}

void virtual_run_work(struct virtual_pool *p)
{
    struct work *work = p->head;
    struct loop *loop = work->loop;
    p->head = work->next;
    p->depth--;
    p->running = true;
    if (p->v->around != NULL) {
        p->v->around(true);
    }
    work->run(work);
    if (p->v->around != NULL) {
        p->v->around(false);
    }
    p->running = false;
    if (loop != NULL) {
        work->task.run = virtual_work_done;
        loop_post(loop, &work->task);
    }
}

void virtual_submit(struct pool *pool, struct work *work)
{
    struct virtual_pool *p = container_of(pool, struct virtual_pool, base);
    work->next = NULL;
    if (p->head == NULL) {
        p->head = work;
    } else {
        p->tail->next = work;
    }
    p->tail = work;
    p->depth++;
    if (p->v->fast && !p->running && p->head == work) {
        virtual_run_work(p);
    }
}

void virtual_init(struct virtual *v, uint64_t seed)
{
    static const struct loop_ops loop_ops = {
        .now_ns = virtual_now,
        .wall_us = virtual_wall,
        .post = virtual_post,
        .timer_start = virtual_timer_start,
        .timer_stop = virtual_timer_stop,
        .random = virtual_bytes,
    };
    static const struct pool_ops pool_ops = {.submit = virtual_submit, .depth = virtual_depth};
    memset(v, 0, sizeof *v);
    v->loop.ops = &loop_ops;
    v->rng = seed * 0x9e3779b97f4a7c15ULL + 1;
    v->now_ns = 1000000000;
    for (unsigned i = 0; i < VIRTUAL_POOLS; i++) {
        v->pools[i] = (struct virtual_pool){.base = {.ops = &pool_ops}, .v = v};
    }
}

void virtual_run_task(struct virtual *v)
{
    struct task *task = v->head;
    v->head = task->next;
    task->run(task);
}

bool virtual_ready_step(struct virtual *v)
{
    unsigned from = (unsigned)(virtual_random(v) % (VIRTUAL_POOLS + 1));
    for (unsigned i = 0; i <= VIRTUAL_POOLS; i++) {
        unsigned at = (from + i) % (VIRTUAL_POOLS + 1);
        if (at == VIRTUAL_POOLS && v->head != NULL) {
            v->steps++;
            virtual_run_task(v);
            return true;
        }
        if (at < VIRTUAL_POOLS && v->pools[at].head != NULL) {
            v->steps++;
            v->idle = v->fast;
            virtual_run_work(&v->pools[at]);
            v->idle = false;
            return true;
        }
    }
    return false;
}

bool virtual_step(struct virtual *v, uint64_t until_ns)
{
    if (virtual_ready_step(v)) {
        return true;
    }
    struct timer *timer = timer_heap_first(&v->timers);
    if (timer == NULL || timer->due_ms * 1000000 > until_ns) {
        return false;
    }
    if (timer->due_ms * 1000000 > v->now_ns) {
        v->now_ns = timer->due_ms * 1000000;
    }
    timer_heap_remove(&v->timers, timer);
    timer->cb(timer);
    return true;
}

void virtual_sleep(struct virtual *v, uint64_t ms)
{
    uint64_t until = v->now_ns + ms * 1000000;
    while (virtual_step(v, until)) {
    }
    v->now_ns = until;
}

void virtual_until(struct virtual *v, const bool *done)
{
    while (!*done) {
        bool more = virtual_step(v, UINT64_MAX);
        tsr_assert(more);
    }
}

void virtual_forget(struct virtual *v)
{
    v->head = NULL;
    while (timer_heap_first(&v->timers) != NULL) {
        timer_heap_remove(&v->timers, timer_heap_first(&v->timers));
    }
    for (unsigned i = 0; i < VIRTUAL_POOLS; i++) {
        v->pools[i].head = NULL;
        v->pools[i].depth = 0;
    }
}
