#include "open_files.h"
#include "own_loop.h"

#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

#include "tessera/sys/loop.h"
#include "tessera/sys/scheduling.h"

enum { WORKS = 1000 };
struct job {
    struct work work;
    int number;
};
static struct job jobs[WORKS];
static int ran[WORKS], ran_count, done_count;
static atomic_int total;

static void run_in_order(struct work *work)
{
    ran[ran_count++] = container_of(work, struct job, work)->number;
}

static void count_done(struct work *work)
{
    check_int(container_of(work, struct job, work)->number, done_count);
    done = ++done_count == WORKS;
}

static void one_thread_keeps_the_order_of_submission(void **state)
{
    (void)state;
    struct pool *pool;
    check_ok(thread_pool_new("one", 1, &pool));
    for (int i = 0; i < WORKS; i++) {
        jobs[i].number = i;
        jobs[i].work = (struct work){.loop = loop, .run = run_in_order, .done = count_done};
        pool_submit(pool, &jobs[i].work);
    }
    test_run_until(loop, &done, 10000);
    for (int i = 0; i < WORKS; i++) {
        check_int(ran[i], i);
    }
    check_int(pool_depth(pool), 0);
    thread_pool_free(pool);
}

static struct pool *shared;

/* It runs on the only thread, so the others cannot begin before all are submitted. */
static void fill_lanes(struct work *work)
{
    (void)work;
    for (int i = 0; i < 6; i++) {
        jobs[i] = (struct job){.work.run = run_in_order, .number = i};
        pool_submit(thread_pool_lane(shared, i < 4 ? "a" : "b"), &jobs[i].work);
    }
}

static void lanes_alternate(void **state)
{
    (void)state;
    static const int order[] = {0, 4, 1, 5, 2, 3};
    struct work first = {.run = fill_lanes};
    ran_count = 0;
    check_ok(thread_pool_new_background("lanes", 1, &shared));
    pool_submit(shared, &first);
    thread_pool_free(shared);
    check_int(ran_count, 6);
    check_mem(ran, order, sizeof(order));
}

static void run_slow(struct work *work)
{
    const struct timespec pause = {.tv_nsec = 1000000};
    nanosleep(&pause, NULL);
    atomic_fetch_add(&total, 1);
    free(work); /* without a loop it belongs to us */
}

static void freeing_a_pool_finishes_what_was_submitted(void **state)
{
    (void)state;
    struct pool *pool;
    check_ok(thread_pool_new("many", 4, &pool));
    for (int i = 0; i < 100; i++) {
        struct work *work = calloc(1, sizeof(*work));
        work->run = run_slow;
        pool_submit(pool, work);
    }
    check(pool_depth(pool) > 0);
    thread_pool_free(pool);
    check_int(atomic_load(&total), 100);
}

static struct pool *relay_pools[2];

static void run_late(struct work *work)
{
    const struct timespec pause = {.tv_nsec = 20 * 1000000};
    (void)work;
    nanosleep(&pause, NULL);
}

static void pass_on(struct work *work)
{
    if (++done_count < 3) {
        pool_submit(relay_pools[done_count % 2], work);
    }
}

static void a_stopped_loop_waits_for_its_works_and_those_that_they_begin(void **state)
{
    (void)state;
    struct work work = {.loop = loop, .run = run_late, .done = pass_on};
    done_count = 0;
    check_ok(thread_pool_new("first", 1, &relay_pools[0]));
    check_ok(thread_pool_new("second", 1, &relay_pools[1]));
    pool_submit(relay_pools[0], &work);
    uv_loop_stop(loop);
    uv_loop_run(loop);
    check_int(done_count, 3);
    thread_pool_free(relay_pools[0]);
    thread_pool_free(relay_pools[1]);
}

static int seen_policy, seen_nice;

static void note_scheduling(struct work *work)
{
    (void)work;
    seen_policy = sched_getscheduler(0);
    seen_nice = getpriority(PRIO_PROCESS, 0);
}

static void only_the_threads_of_a_batch_pool_get_a_lower_priority(void **state)
{
    (void)state;
    int policy = sched_getscheduler(0), own_nice = getpriority(PRIO_PROCESS, 0);
    int lowered_nice = own_nice + 5 < 19 ? own_nice + 5 : 19;
    for (int batch = 1; batch >= 0; batch--) {
        struct work work = {.run = note_scheduling};
        struct pool *pool;
        check_ok((batch ? thread_pool_new_batch : thread_pool_new)("test", 1, &pool));
        pool_submit(pool, &work);
        thread_pool_free(pool);
        bool lowered = batch && policy == SCHED_OTHER;
        check_int(seen_policy, lowered ? SCHED_BATCH : policy);
        check_int(seen_nice, lowered ? lowered_nice : own_nice);
    }
}

TEST_MAIN(
    cmocka_unit_test(only_the_threads_of_a_batch_pool_get_a_lower_priority),
    cmocka_unit_test_setup_teardown(one_thread_keeps_the_order_of_submission, setup, teardown),
    cmocka_unit_test_setup_teardown(freeing_a_pool_finishes_what_was_submitted, setup, teardown),
    cmocka_unit_test_setup_teardown(a_stopped_loop_waits_for_its_works_and_those_that_they_begin,
                                    setup, teardown),
    cmocka_unit_test(lanes_alternate), cmocka_unit_test(all_files_are_closed))
