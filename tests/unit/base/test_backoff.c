/* Pauses double up to their limit, and never overflow. */
#include "tessera/base/backoff.h"
#include "test.h"

static void both_forms_double_up_to_the_limit(void **state)
{
    static const uint64_t pauses[] = {50, 100, 200, 400, 500, 500};
    uint64_t last = 0;
    (void)state;
    for (unsigned n = 0; n < sizeof(pauses) / sizeof(pauses[0]); n++) {
        check_int(backoff_next(&last, 50, 500), pauses[n]);
        check_int(backoff_after(n, 50, 500), pauses[n]);
    }
    check_int(backoff_after(0, 900, 500), 500);
}

static void many_attempts_do_not_overflow(void **state)
{
    (void)state;
    for (unsigned n = 6; n < 200; n++) {
        check_int(backoff_after(n, 1000, 60000), 60000);
        check(backoff_after(n + 1, 1000, UINT64_MAX) >= backoff_after(n, 1000, UINT64_MAX));
    }
}

static void jitter_stays_between_half_and_all(void **state)
{
    (void)state;
    check_int(backoff_jitter(100, 0), 50);
    check_int(backoff_jitter(100, 50), 100);
    check_int(backoff_jitter(100, 51), 50);
    check_int(backoff_jitter(0, UINT64_MAX), 0);
}

TEST_MAIN(cmocka_unit_test(both_forms_double_up_to_the_limit),
          cmocka_unit_test(many_attempts_do_not_overflow),
          cmocka_unit_test(jitter_stays_between_half_and_all))
