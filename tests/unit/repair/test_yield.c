/* Moves of replicas pause for downloads, but nothing else does. */
#include "replicators.h"

/* Images need two replicas. A placement names the old host until the new one has its replica. */
static const char moves[] = "[1,2,3]";

static struct chunk_id uploaded(unsigned n)
{
    saving(n);
    return cluster_store(&c, 1, n, image_size, two, 2);
}

static void await_a_pause(void)
{
    start(3);
    replicator_set_yielding(replicators[3], true, 2);
    virtual_sleep(&c.v, 5000);
    virtual_sleep(&c.v, 3500 - (uint64_t)loop_wall_us(&c.v.loop) / 1000 % 2500);
}

static bool arrives_within(const struct chunk_id *id, uint64_t ms)
{
    virtual_sleep(&c.v, ms);
    return env_manifest_has(&c.envs[3], id) == 0;
}

static void a_move_waits_for_the_end_of_the_pause(void **state)
{
    (void)state;
    struct chunk_id id = uploaded(1);
    await_a_pause();
    activate(1, &id, "[1,2]", moves);
    check(!arrives_within(&id, 1400));
    check(arrives_within(&id, 1000));
    check(whole(3, &id, 1));
}

static void a_move_does_not_wait_without_downloads(void **state)
{
    (void)state;
    struct chunk_id id = uploaded(1);
    await_a_pause();
    replicator_set_yielding(replicators[3], false, 2);
    activate(1, &id, "[1,2]", moves);
    check(arrives_within(&id, 1400));
}

static void a_set_rate_replaces_the_pauses(void **state)
{
    (void)state;
    struct chunk_id id = uploaded(1);
    await_a_pause();
    replicator_set_rate(replicators[3], 1000 * TEST_CHUNK);
    activate(1, &id, "[1,2]", moves);
    check(arrives_within(&id, 1400));
}

static void a_missing_replica_does_not_wait_and_later_moves_do(void **state)
{
    (void)state;
    struct chunk_id missing = uploaded(1), moved = uploaded(2);
    await_a_pause();
    activate(1, &missing, "[1]", "[1,3]");
    check(arrives_within(&missing, 1400));
    virtual_sleep(&c.v, 1100);
    activate(2, &moved, "[1,2]", moves);
    check(!arrives_within(&moved, 1200));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_move_waits_for_the_end_of_the_pause), CASE(a_move_does_not_wait_without_downloads),
          CASE(a_set_rate_replaces_the_pauses),
          CASE(a_missing_replica_does_not_wait_and_later_moves_do))
