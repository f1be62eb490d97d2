#include "test.h"

#include <sys/mman.h>

#include "tessera/base/bufpool.h"

static void *got[4];
static int got_count, nudges;

static void on_buffer(struct bufpool_waiter *waiter, void *buffer)
{
    (void)waiter;
    got[got_count++] = buffer;
}

static void on_nudge(void *arg)
{
    (void)arg;
    nudges++;
}

static int setup(void **state)
{
    (void)state;
    got_count = nudges = 0;
    return 0;
}

static struct bufpool *pool_of(size_t count, struct buf_budget *budget)
{
    struct bufpool *p;
    const struct bufpool_options options = {.buffer_bytes = 5000,
                                            .count_max = count,
                                            .cached_max = 1,
                                            .budget = budget,
                                            .nudge = on_nudge};
    check_ok(bufpool_new(&options, &p));
    return p;
}

static void buffers_are_page_aligned_and_bounded(void **state)
{
    (void)state;
    struct bufpool *p = pool_of(2, NULL);
    check_int(bufpool_buffer_bytes(p), 8192);
    void *a = bufpool_get(p), *b = bufpool_get(p);
    check(a != NULL && b != NULL && bufpool_get(p) == NULL);
    check_int((uintptr_t)a % 4096, 0);
    memset(a, 1, 8192);
    bufpool_put(p, a);
    check_int(bufpool_in_use(p), 1);
    bufpool_put(p, b);
    bufpool_free(p);
    struct bufpool_options none = {.buffer_bytes = 1};
    check_code(bufpool_new(&none, &p), TSR_EINVAL);
}

/* So that each of their pages can be a huge one. */
static void large_buffers_begin_on_a_boundary_of_huge_pages(void **state)
{
    (void)state;
    const size_t huge = 2 * 1024 * 1024, bytes = 2 * huge;
    const struct bufpool_options options = {.buffer_bytes = bytes, .count_max = 5};
    struct bufpool *p;
    uint8_t *b[5];
    check_ok(bufpool_new(&options, &p));
    for (unsigned i = 0; i < 5; i++) {
        b[i] = bufpool_get(p);
        check_int((uintptr_t)b[i] % huge, 0);
        memset(b[i], (int)i, bytes);
    }
    for (unsigned i = 0; i < 5; i++) {
        check(b[i][0] == i && b[i][bytes - 1] == i);
        bufpool_put(p, b[i]);
    }
    bufpool_free(p);
}

static void waiters_are_served_in_order_and_not_overtaken(void **state)
{
    (void)state;
    struct bufpool *p = pool_of(1, NULL);
    struct bufpool_waiter first = {.cb = on_buffer}, second = {.cb = on_buffer},
                          gone = {.cb = on_buffer};
    void *a = bufpool_get(p);
    bufpool_wait(p, &first);
    bufpool_wait(p, &gone);
    bufpool_wait(p, &second);
    bufpool_unwait(p, &gone);
    check_int(got_count, 0);
    bufpool_put(p, a);
    check_int(got_count, 1);
    check(bufpool_get(p) == NULL);
    bufpool_put(p, got[0]);
    check_int(got_count, 2);
    bufpool_unwait(p, &second); /* has run: nothing happens */
    bufpool_put(p, got[1]);
    bufpool_free(p);
}

static void a_shared_budget_wakes_the_other_pool(void **state)
{
    (void)state;
    struct buf_budget budget;
    buf_budget_init(&budget, 8192);
    struct bufpool *p = pool_of(2, &budget), *q = pool_of(2, &budget);
    struct bufpool_waiter waiter = {.cb = on_buffer};
    void *a = bufpool_get(p);
    check(bufpool_get(q) == NULL);
    bufpool_wait(q, &waiter);
    check_int(nudges, 0);
    bufpool_put(p, a);
    check_int(nudges, 1);
    check_int(got_count, 0);
    bufpool_poll(q);
    check_int(got_count, 1);
    check_int(buf_budget_used(&budget), 8192);
    bufpool_put(q, got[0]);
    check_int(buf_budget_used(&budget), 0);
    check_int(nudges, 1); /* nobody starves any more */
    bufpool_free(p);
    bufpool_free(q);
}

static bool is_mapped(void *buffer)
{
    unsigned char pages[2];
    return mincore(buffer, sizeof(pages) * 4096, pages) == 0;
}

static void idle_buffers_go_back_to_the_system(void **state)
{
    (void)state;
    const struct bufpool_options options = {.buffer_bytes = 8192, .count_max = 4, .cached_max = 3};
    struct bufpool *p;
    void *b[3];
    check_ok(bufpool_new(&options, &p));
    for (unsigned i = 0; i < 3; i++) {
        b[i] = bufpool_get(p);
    }
    for (unsigned i = 0; i < 3; i++) {
        bufpool_put(p, b[i]);
    }
    bufpool_shrink(p); /* all were in use a moment ago */
    check(is_mapped(b[0]) && is_mapped(b[1]) && is_mapped(b[2]));
    void *used = bufpool_get(p);
    check(used == b[2]);
    bufpool_put(p, used);
    bufpool_shrink(p);
    check(!is_mapped(b[0]) && !is_mapped(b[1]) && is_mapped(b[2]));
    bufpool_shrink(p);
    check(!is_mapped(b[2]));
    used = bufpool_get(p);
    check(!bufpool_crowded(p, 3));
    check(bufpool_crowded(p, 4));
    bufpool_put(p, used);
    bufpool_free(p);
}

static void many_pools_keep_no_more_than_was_in_use_at_once(void **state)
{
    (void)state;
    struct buf_cache cache = {.lock = PTHREAD_MUTEX_INITIALIZER};
    const struct bufpool_options options = {
        .buffer_bytes = 4096, .count_max = 2, .cached_max = 2, .cache = &cache};
    struct bufpool *pools[64];
    for (size_t i = 0; i < array_len(pools); i++) {
        check_ok(bufpool_new(&options, &pools[i]));
        void *one = bufpool_get(pools[i]), *two = bufpool_get(pools[i]);
        bufpool_put(pools[i], one);
        bufpool_put(pools[i], two);
    }
    for (size_t i = 0; i < 2 * array_len(pools); i++) { /* until they were idle for a whole round */
        check_int(cache.count, 2);
        bufpool_shrink(pools[i % array_len(pools)]);
    }
    check_int(cache.count, 0);
    for (size_t i = 0; i < array_len(pools); i++) {
        bufpool_free(pools[i]);
    }
}

TEST_MAIN(cmocka_unit_test(many_pools_keep_no_more_than_was_in_use_at_once),
          cmocka_unit_test_setup(idle_buffers_go_back_to_the_system, setup),
          cmocka_unit_test_setup(buffers_are_page_aligned_and_bounded, setup),
          cmocka_unit_test_setup(large_buffers_begin_on_a_boundary_of_huge_pages, setup),
          cmocka_unit_test_setup(waiters_are_served_in_order_and_not_overtaken, setup),
          cmocka_unit_test_setup(a_shared_budget_wakes_the_other_pool, setup))
