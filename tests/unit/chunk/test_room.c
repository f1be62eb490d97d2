/* Room on the disk: what puts leave free, how often the disk is asked, and since when it is in
 * trouble. */
#include "one_host.h"

enum { RESERVE = 100000 };

static struct fs_ops ops;
static const struct fs_ops *real;
static struct fs_space space;
static int space_status;
static unsigned asked;

static int played_space(struct fs *fs, const char *path, struct fs_space *out)
{
    (void)fs;
    (void)path;
    asked++;
    *out = space;
    return space_status;
}

static int setup(void **state)
{
    (void)state;
    virtual_init(&v, 5);
    env_init(&e, &v, 1);
    real = e.fs->ops;
    ops = *real;
    ops.space = played_space;
    e.fs->ops = &ops;
    e.reserve_bytes = RESERVE;
    space = (struct fs_space){.total = 1 << 30, .available = RESERVE + 2 * TEST_CHUNK};
    space_status = 0;
    env_open(&e);
    return 0;
}

static void puts_leave_the_reserve_free(void **state)
{
    (void)state;
    check_int(chunks_room(e.chunks), 2 * TEST_CHUNK);
    check_ok(env_put(&e, 1, 1));
    check_ok(env_put(&e, 1, 2)); /* to the last byte */
    check_int(chunks_room(e.chunks), 0);
    check_code(env_put(&e, 1, 3), TSR_ENOSPC);
    space.available = RESERVE + TEST_CHUNK - 1;
    virtual_sleep(&v, 2500);
    check_code(env_put(&e, 1, 3), TSR_ENOSPC);
    check_int(chunks_room(e.chunks), TEST_CHUNK - 1); /* what was refused takes nothing */
    check_ok(env_put(&e, 1, 1));                      /* it is there */
    space.available = RESERVE - 1;
    virtual_sleep(&v, 2500);
    check_int(chunks_room(e.chunks), 0);
    check_int(stats().available_bytes, RESERVE - 1);
    check_int(stats().total_bytes, 1 << 30);
}

static void the_disk_is_asked_at_most_once_a_second(void **state)
{
    (void)state;
    unsigned before = asked;
    v.now_ns += 999 * 1000000ull;
    check_ok(env_put(&e, 1, 1));
    check_int(asked, before);
    v.now_ns += 1000000;
    check_ok(env_put(&e, 1, 2));
    check_int(asked, before + 1);
    v.now_ns += 1000 * 1000000ull;
    space_status = TSR_EIO;
    check_code(env_put(&e, 1, 3), TSR_EIO);
    space_status = 0;
    check_ok(env_put(&e, 1, 3)); /* after a failure it is asked again at once */
    check_int(asked, before + 3);
    virtual_sleep(&v, 60000);
    assert_in_range(asked, before + 3 + 29, before + 3 + 31); /* by itself every two seconds */
}

static void trouble_counts_from_its_beginning(void **state)
{
    (void)state;
    check_int(stats().disk_bad_ms, 0);
    virtual_sleep(&v, 10000);
    space.read_only = true;
    uint64_t before = loop_now_ms(&v.loop);
    virtual_sleep(&v, 3000);
    uint64_t since = stats().disk_bad_ms;
    check_int(stats().disk, CHUNK_DISK_READONLY);
    check(since > before && since <= before + 2001);
    check_code(env_put(&e, 1, 1), TSR_EIO);
    check_int(chunks_room(e.chunks), 0);
    sim_fs_away(e.fs, true);
    virtual_sleep(&v, 3000);
    check_int(stats().disk, CHUNK_DISK_GONE);
    check_int(stats().disk_bad_ms, since);
    sim_fs_away(e.fs, false);
    space.read_only = false;
    virtual_sleep(&v, 3000);
    check_int(stats().disk, CHUNK_DISK_FINE);
    check_int(stats().disk_bad_ms, 0);
    check_ok(env_put(&e, 1, 1));
}

/* A disk that fails each write is as bad as one that is mounted read-only. */
static void a_disk_that_refuses_all_writes_takes_nothing_until_one_succeeds(void **state)
{
    (void)state;
    sim_fs_fail(e.fs, SIM_FS_WRITE, 0, TSR_EIO, SIM_FS_FOREVER);
    check_code(env_put(&e, 1, 1), TSR_EIO);
    check_int(stats().disk, CHUNK_DISK_FINE); /* one write alone says little */
    virtual_sleep(&v, 3000);
    check_int(stats().disk, CHUNK_DISK_READONLY);
    sim_fs_fail(e.fs, 0, 0, 0, 0);
    virtual_sleep(&v, 3000);
    check_int(stats().disk, CHUNK_DISK_FINE);
    check(!sim_fs_has(e.fs, "/images/tmp/probe"));
    check_ok(env_put(&e, 1, 1));
}

static void a_disk_that_fails_every_call_is_gone_until_one_succeeds(void **state)
{
    (void)state;
    virtual_sleep(&v, 3000);
    sim_fs_fail(e.fs, SIM_FS_ANY, 0, TSR_EIO, 1);
    for (unsigned look = 0; look < 4; look++) {
        virtual_sleep(&v, 1000);
        check_int(stats().disk, CHUNK_DISK_FINE);
    }
    check(sim_fs_failed(e.fs));
    sim_fs_fail(e.fs, SIM_FS_ANY, 0, TSR_EIO, SIM_FS_FOREVER);
    virtual_sleep(&v, 5000);
    check_int(stats().disk, CHUNK_DISK_GONE);
    check_int(chunks_room(e.chunks), 0);
    sim_fs_fail(e.fs, 0, 0, 0, 0);
    virtual_sleep(&v, 3000);
    check_int(stats().disk, CHUNK_DISK_FINE);
    check_ok(env_put(&e, 1, 1));
}

/* Every thirty seconds, but not while the disk is in trouble. */
static void what_nobody_needs_goes_by_itself(void **state)
{
    (void)state;
    check_ok(env_put(&e, 1, 1));
    check_ok(env_session_end(&e, 1));
    virtual_sleep(&v, 29000);
    check(env_has_file(&e, 1));
    virtual_sleep(&v, 3000);
    check(!env_has_file(&e, 1));
    check_ok(env_put(&e, 2, 2));
    check_ok(env_session_end(&e, 2));
    space.read_only = true;
    virtual_sleep(&v, 120000);
    check(env_has_file(&e, 2));
    space.read_only = false;
    virtual_sleep(&v, 5000);
    check(!env_has_file(&e, 2));
}

#define WITH(f) cmocka_unit_test_setup_teardown(f, setup, host_end)
TEST_MAIN(WITH(puts_leave_the_reserve_free), WITH(the_disk_is_asked_at_most_once_a_second),
          WITH(trouble_counts_from_its_beginning),
          WITH(a_disk_that_refuses_all_writes_takes_nothing_until_one_succeeds),
          WITH(a_disk_that_fails_every_call_is_gone_until_one_succeeds),
          WITH(what_nobody_needs_goes_by_itself))
