/* When a disk is probed with a write, and when it counts as hung. */
#include "tessera/chunk/write_probe.h"
#include "test.h"

enum { TICK_MS = 1000, LIMIT_MS = 10000 };

/* Returns how many probes begin. @writes: real ones succeed meanwhile. */
static unsigned pass(struct write_probe *p, unsigned seconds, bool writes)
{
    unsigned begun = 0;
    for (unsigned i = 0; i < seconds; i++) {
        begun += write_probe_tick(p, p->writes + writes, p->served, TICK_MS);
    }
    return begun;
}

static void only_an_idle_disk_is_probed(void **state)
{
    struct write_probe p = {0};
    (void)state;
    check_int(pass(&p, 60, true), 0);
    for (unsigned round = 0; round < 3; round++) {
        check_int(pass(&p, round == 0 ? 2 : 3, false), 0);
        check_int(pass(&p, 1, false), 1);
        write_probe_end(&p);
    }
}

static void a_disk_hangs_until_its_probe_returns(void **state)
{
    struct write_probe p = {0};
    (void)state;
    check_int(pass(&p, 4 + 9, false), 1);
    check(!write_probe_hangs(&p, LIMIT_MS));
    check_int(pass(&p, 1, false), 0);
    check(write_probe_hangs(&p, LIMIT_MS));
    check_int(pass(&p, 600, false), 0); /* probes do not pile up */
    write_probe_end(&p);
    check(!write_probe_hangs(&p, LIMIT_MS));
    check_int(pass(&p, 1, false), 1);
    check(!write_probe_hangs(&p, LIMIT_MS));
}

static void a_probe_that_waits_behind_real_writes_is_no_hang(void **state)
{
    struct write_probe p = {0};
    (void)state;
    check_int(pass(&p, 4, false), 1);
    for (unsigned round = 0; round < 10; round++) {
        check_int(pass(&p, 9, false), 0);
        check(!write_probe_hangs(&p, LIMIT_MS));
        check_int(pass(&p, 1, true), 0);
    }
}

static void reads_excuse_a_probe_but_do_not_replace_it(void **state)
{
    struct write_probe p = {0};
    unsigned begun = 0;
    (void)state;
    for (unsigned second = 1; second < 60; second++) {
        begun += write_probe_tick(&p, 0, second, TICK_MS);
        check(!write_probe_in_doubt(&p));
    }
    check_int(begun, 1);
    check_int(pass(&p, 9, false), 0);
    check(write_probe_in_doubt(&p));
    check(!write_probe_hangs(&p, LIMIT_MS));
    check_int(pass(&p, 1, false), 0);
    check(write_probe_hangs(&p, LIMIT_MS));
}

TEST_MAIN(cmocka_unit_test(reads_excuse_a_probe_but_do_not_replace_it),
          cmocka_unit_test(only_an_idle_disk_is_probed),
          cmocka_unit_test(a_disk_hangs_until_its_probe_returns),
          cmocka_unit_test(a_probe_that_waits_behind_real_writes_is_no_hang))
