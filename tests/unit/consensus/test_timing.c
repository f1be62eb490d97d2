#include "tessera/consensus/timing.h"
#include "test.h"

enum { ELECTION_MIN_MS = 50, ELECTION_DEFAULT_MS = 500, ELECTION_MAX_MS = 60000 };

/* Operators of earlier releases rely on these, whatever election_ms they have set. */
static void no_time_falls_below_that_of_the_default(void **state)
{
    (void)state;
    static const uint64_t least_ms[TIMINGS] = {
        [TIMING_JUST_HEARD] = 500,    [TIMING_HEARD] = 1000,        [TIMING_IN_DOUBT] = 1000,
        [TIMING_CONTACT_LOST] = 2000, [TIMING_ELECTION] = 1500,     [TIMING_LEADERLESS] = 4000,
        [TIMING_OWN_CLOCK] = 5000,    [TIMING_QUORUM_GONE] = 10000, [TIMING_FIRST_QUORUM] = 10000,
        [TIMING_FENCE_FIRST] = 12000, [TIMING_FENCE_MARGIN] = 5000,
    };
    for (enum timing t = 0; t < TIMINGS; t++) {
        for (uint64_t ms = ELECTION_MIN_MS; ms <= ELECTION_DEFAULT_MS; ms++) {
            check_int(timing_ms(t, ms), t == TIMING_FIRST_LEADER ? 6 * ms : least_ms[t]);
        }
    }
}

static void each_time_covers_what_it_waits_for(void **state)
{
    (void)state;
    for (uint64_t ms = ELECTION_MIN_MS; ms <= ELECTION_MAX_MS; ms++) {
        uint64_t heartbeat_ms = ms / 3, election_ms = timing_ms(TIMING_ELECTION, ms);
        check(timing_ms(TIMING_JUST_HEARD, ms) > 2 * heartbeat_ms);
        check(timing_suspect_ms(100, ms) > 2 * heartbeat_ms);
        check(timing_ms(TIMING_HEARD, ms) >= timing_ms(TIMING_JUST_HEARD, ms));
        check(timing_ms(TIMING_CONTACT_LOST, ms) > ms + heartbeat_ms);
        check(election_ms > 2 * ms);
        check(timing_ms(TIMING_LEADERLESS, ms) >= election_ms);
        check(timing_ms(TIMING_OWN_CLOCK, ms) >= election_ms);
        check(timing_ms(TIMING_QUORUM_GONE, ms) >= election_ms);
        check(timing_ms(TIMING_FENCE_FIRST, ms) >= election_ms);
        check(timing_ms(TIMING_FENCE_MARGIN, ms) / 2 > ms + heartbeat_ms);
        check(timing_ms(TIMING_FIRST_QUORUM, ms) >= timing_ms(TIMING_FIRST_LEADER, ms));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_time_falls_below_that_of_the_default),
        cmocka_unit_test(each_time_covers_what_it_waits_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
