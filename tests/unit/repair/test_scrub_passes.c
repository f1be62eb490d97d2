/* What one pass of the scrubber covers: when another one is asked for in the middle, when the disk
 * refuses to read, and after a restart. */
#include "chunk/chunks.h"
#include "scrubbers.h"

enum { OBJECTS = 15, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS };

/* Its 14 chunks and its manifest are on host 3. */
static void upload_image(void)
{
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, image_size, three, 3);
    activate(1, &id, "[1,2,3]", "[1,2,3]");
}

static void asks_for_a_pass(unsigned n)
{
    command("{'op':'dir.put','kind':'scrub','id':'request','value':{'asked_at':%u}}", n);
}

static void a_pass_that_begins_in_the_middle_of_another_covers_all(void **state)
{
    (void)state;
    unsigned asked = 0;
    upload_image();
    scrub(0);
    for (unsigned steps = 0; steps < 60; steps++) {
        c.v.fast = steps % 2 == 0;
        asks_for_a_pass(++asked);
        for (unsigned n = 0; n < steps; n++) {
            (void)virtual_step(&c.v, UINT64_MAX);
        }
        asks_for_a_pass(++asked);
        virtual_sleep(&c.v, 2000);
        check_int(scrubbed().now.begun_us, 0);
        check_int(scrubbed().last.objects, OBJECTS);
        check_int(scrubbed().last.bad + scrubbed().last.gone, 0);
    }
}

/* It is tried for a minute. Then the rest has its turn. */
static void what_cannot_be_read_does_not_stop_the_pass(void **state)
{
    (void)state;
    upload_image();
    scrub(0);
    sim_fs_fail(c.envs[3].fs, SIM_FS_OPEN, 0, TSR_EFORBIDDEN, UINT64_MAX);
    asks_for_a_pass(1);
    virtual_sleep(&c.v, 4 * MINUTE_MS + 2000);
    check_int(scrubbed().now.objects, 0);
    sim_fs_fail(c.envs[3].fs, SIM_FS_OPEN, 0, 0, 0);
    virtual_sleep(&c.v, 10000);
    check_int(scrubbed().last.objects, OBJECTS - 4);
    check_int(scrubbed().last.bad + scrubbed().last.gone, 0);
}

/* Each object has its own minute. */
static void refusals_with_reads_between_them_leave_nothing_out(void **state)
{
    (void)state;
    upload_image();
    scrub(0);
    sim_fs_fail(c.envs[3].fs, SIM_FS_OPEN, 0, TSR_EFORBIDDEN, UINT64_MAX);
    asks_for_a_pass(1);
    for (unsigned n = 0; n < 4; n++) {
        virtual_sleep(&c.v, MINUTE_MS * 2 / 3);
        check_int(scrubbed().last.objects, 0);
        sim_fs_fail(c.envs[3].fs, SIM_FS_OPEN, 7, TSR_EFORBIDDEN, UINT64_MAX); /* two or three */
    }
    sim_fs_fail(c.envs[3].fs, SIM_FS_OPEN, 0, 0, 0);
    virtual_sleep(&c.v, 10000);
    check_int(scrubbed().last.objects, OBJECTS);
}

/* --- the pace ---------------------------------------------------------------------------------
 */

static struct kv_ops slow;
static bool others; /* they read meanwhile */

static int begin_slowly(struct kv *kv, bool write, struct kv_txn **out)
{
    c.v.now_ns += 100 * 1000000;
    atomic_fetch_add(&c.envs[3].chunks->read_bytes, others);
    return c.envs[3].kv_real->begin(kv, write, out);
}

/* How long a pass takes that was asked for. */
static uint64_t pass_ms(unsigned n)
{
    uint64_t from = loop_now_ms(&c.v.loop);
    asks_for_a_pass(n);
    while (scrubbed().last.ended_us / 1000 < (int64_t)from) {
        virtual_sleep(&c.v, 20);
    }
    return loop_now_ms(&c.v.loop) - from;
}

static void a_pass_makes_way_for_others(void **state)
{
    (void)state;
    upload_image();
    slow = *c.envs[3].kv->ops;
    slow.begin = begin_slowly;
    c.envs[3].kv->ops = &slow;
    scrub(0);
    others = false;
    uint64_t alone = pass_ms(1);
    others = true;
    uint64_t beside = pass_ms(2);
    check(beside > 2 * alone);
    stop_scrub();
    c.envs[3].kv->ops = &c.envs[3].kv_ops;
}

/* --- after a restart --------------------------------------------------------------------------
 */

/* Its place is written once a minute, and when a pass begins or ends. */
static void a_restart_repeats_at_most_a_minute(void **state)
{
    (void)state;
    upload_image();
    scrub(HOUR_MS);
    for (unsigned n = 0; n < 10; n++) {
        virtual_sleep(&c.v, 5 * MINUTE_MS);
        struct scrub_pass before = scrubbed().now;
        stop_scrub();
        cluster_store_again(&c, 3);
        scrub(HOUR_MS);
        virtual_sleep(&c.v, 100);
        struct scrub_pass after = scrubbed().now;
        check_int(after.begun_us, before.begun_us);
        check(after.objects <= before.objects + 1 && after.objects + 1 >= before.objects);
    }
    virtual_sleep(&c.v, 11 * MINUTE_MS);
    struct scrub_stats whole = scrubbed();
    check_int(whole.last.objects, OBJECTS);
    stop_scrub(); /* a moment after the end */
    cluster_store_again(&c, 3);
    scrub(HOUR_MS);
    virtual_sleep(&c.v, 100);
    check_int(scrubbed().last.ended_us, whole.last.ended_us);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, end_all)
TEST_MAIN(CASE(a_pass_that_begins_in_the_middle_of_another_covers_all),
          CASE(what_cannot_be_read_does_not_stop_the_pass),
          CASE(refusals_with_reads_between_them_leave_nothing_out),
          CASE(a_pass_makes_way_for_others), CASE(a_restart_repeats_at_most_a_minute))
