/* Repairs share their buffers with nobody else, but there may be few of them: one is enough, and a
 * repair that waits for it, or for its turn, can end at any time. */
#include "replicators.h"

static void *taken[BUFFERS];

static void take_all(void)
{
    for (unsigned i = 0; i < BUFFERS; i++) {
        taken[i] = bufpool_get(c.ctx[3].repair_buffers);
        assert_non_null(taken[i]);
    }
}

static void give_back(unsigned from)
{
    for (unsigned i = from; i < BUFFERS; i++) {
        bufpool_put(c.ctx[3].repair_buffers, taken[i]);
    }
}

static struct chunk_id wanted(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, two, 2);
    activate(n, &id, "[1,2]", "[1,2,3]");
    return id;
}

static void a_repair_waits_for_a_buffer_and_needs_only_one(void **state)
{
    (void)state;
    struct chunk_id id = wanted(1);
    take_all();
    start(3);
    virtual_sleep(&c.v, 60000);
    check_int(stats(3).fetched_bytes, 0);
    check_int(stats(3).failed, 0);
    give_back(BUFFERS - 1);
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
    check_str(replica_state(1, 3), "present");
    check_int(bufpool_in_use(c.ctx[3].repair_buffers), BUFFERS - 1);
    for (unsigned i = 0; i < BUFFERS - 1; i++) {
        bufpool_put(c.ctx[3].repair_buffers, taken[i]);
    }
}

static void a_repair_that_waits_for_a_buffer_can_end(void **state)
{
    (void)state;
    struct chunk_id id = wanted(1);
    take_all();
    start(3);
    virtual_sleep(&c.v, 1000);
    stop(3);
    give_back(0); /* nobody waits for them any more */
    cluster_settle(&c);
    check_int(bufpool_in_use(c.ctx[3].repair_buffers), 0);
    start(3);
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
}

static void a_repair_that_waits_for_its_turn_can_end(void **state)
{
    (void)state;
    struct chunk_id id = wanted(1);
    for (unsigned second = 1; second < 6; second++) {
        start(3);
        replicator_set_rate(replicators[3], TEST_CHUNK); /* a chunk in two seconds */
        virtual_sleep(&c.v, 1000 * second + 100);
        stop(3);
        cluster_settle(&c);
        check_int(bufpool_in_use(c.ctx[3].repair_buffers), 0);
    }
    start(3);
    virtual_sleep(&c.v, 5000);
    check(whole(3, &id, 1));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_repair_waits_for_a_buffer_and_needs_only_one),
          CASE(a_repair_that_waits_for_a_buffer_can_end),
          CASE(a_repair_that_waits_for_its_turn_can_end))
