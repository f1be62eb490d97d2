/* Which checks of tokens are admitted, for any speed of Keystone and any history. */
#include "identity/keystone/internal.h"
#include "sim_loop.h"
#include "test.h"

enum { TIMEOUT_MS = 15000, THREADS = 32, SEEDS = 200 };

static struct keystone_pace fresh(void)
{
    return (struct keystone_pace){.timeout_ms = TIMEOUT_MS, .threads = THREADS, .window = THREADS};
}

static void a_queue_is_as_long_as_can_end_in_time(void **state)
{
    (void)state;
    for (uint64_t took_ms = 100; took_ms < TIMEOUT_MS; took_ms += 70) {
        struct keystone_pace p = fresh();
        keystone_pace_answered(&p, took_ms, took_ms);
        for (size_t ahead = 0; ahead < KEYSTONE_WAITING_MAX; ahead++) {
            uint64_t end_ms = (ahead / THREADS + 1) * took_ms;
            bool admitted = keystone_pace_admits(&p, ahead, took_ms);
            check(admitted ? end_ms <= TIMEOUT_MS
                           : end_ms > TIMEOUT_MS * 85 / 100 && ahead >= THREADS);
        }
    }
}

static void only_a_keystone_that_answers_is_overloaded(void **state)
{
    (void)state;
    struct keystone_pace p = fresh();
    check(!keystone_pace_timed_out(&p, true, 0));
    keystone_pace_answered(&p, 1000, 1000);
    check(keystone_pace_timed_out(&p, true, 2000));
    check(!keystone_pace_timed_out(&p, false, 2000)); /* as when one directory of users hangs */
    check(!keystone_pace_timed_out(&p, true, 1000 + TIMEOUT_MS));
    check_int(p.window, THREADS);
    keystone_pace_answered(&p, 14000, 50000);
    check(keystone_pace_timed_out(&p, false, 51000));
    check(p.window < THREADS);
}

static void any_history_is_forgotten_when_keystone_is_quick_again(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct sim *sim = sim_new(seed);
        struct keystone_pace p = fresh();
        uint64_t now_ms = 0;
        p.window = p.threads = 1 + sim_random(sim) % 64;
        for (int step = 0; step < 200; step++) {
            now_ms += sim_random(sim) % 3000;
            if (sim_random(sim) % 3 == 0) {
                (void)keystone_pace_timed_out(&p, sim_random(sim) % 2 == 0, now_ms);
            } else {
                keystone_pace_answered(&p, sim_random(sim) % TIMEOUT_MS, now_ms);
            }
            check(p.window >= 1 && p.window <= p.threads);
            check(keystone_pace_admits(&p, p.window - 1, now_ms));
        }
        for (int step = 0; step < 64; step++) {
            keystone_pace_answered(&p, 5, now_ms);
        }
        check_int(p.window, p.threads);
        check(keystone_pace_admits(&p, KEYSTONE_WAITING_MAX, now_ms));
        sim_free(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_queue_is_as_long_as_can_end_in_time),
        cmocka_unit_test(only_a_keystone_that_answers_is_overloaded),
        cmocka_unit_test(any_history_is_forgotten_when_keystone_is_quick_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
