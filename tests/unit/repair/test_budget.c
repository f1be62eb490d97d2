/* What a repair concludes when it finds the disk full. */
#include "../chunk/fixture.h"

#include "repair/budget.h"

/* An image of 100 chunks takes the room of 20. Its first chunk does not shrink, and the disk
 * refuses it. Returns the room that the repair then asks for. */
static struct space_cost needs_after_a_refusal(bool room_is_gone)
{
    struct virtual v;
    struct host_env e;
    struct budget_pool pool = {0};
    virtual_init(&v, 1);
    env_init(&e, &v, 1);
    env_open(&e);
    int64_t empty = (int64_t)sim_fs_used(e.fs);
    sim_fs_limit(e.fs, empty + 22 * TEST_CHUNK);
    virtual_sleep(&v, 5000);

    struct budget b = {.chunks = e.chunks, .pool = &pool};
    const struct space_cost cost = {.high = {20 * TEST_CHUNK}};
    check_int(budget_begin(&b, cost, (struct plain_bytes){100 * TEST_CHUNK}, 0), BUDGET_FITS);
    if (room_is_gone) {
        sim_fs_limit(e.fs, empty + 1);
        virtual_sleep(&v, 5000);
    }
    check_code(budget_spend(&b, (struct plain_bytes){TEST_CHUNK}, (struct stored_bytes){TEST_CHUNK},
                            false),
               TSR_ENOSPC);
    struct space_cost needs = budget_needs(&b, false);
    env_end(&e);
    timer_heap_free(&v.timers);
    return needs;
}

static void a_repair_whose_room_was_taken_needs_no_more_than_before(void **state)
{
    (void)state;
    struct space_cost needs = needs_after_a_refusal(true);
    assert_in_range(needs.low.n, TEST_CHUNK, 20 * TEST_CHUNK);
    check_int(needs.high.n, 20 * TEST_CHUNK);
}

static void a_disk_that_refuses_although_it_shows_room_must_show_more(void **state)
{
    (void)state;
    check(needs_after_a_refusal(false).low.n > 22 * TEST_CHUNK);
}

TEST_MAIN(cmocka_unit_test(a_repair_whose_room_was_taken_needs_no_more_than_before),
          cmocka_unit_test(a_disk_that_refuses_although_it_shows_room_must_show_more))
