/* Where a download continues, and when it gives up, on a clock that the test moves. */
#include <stdlib.h>

#include "tessera/client/sources.h"
#include "test.h"

enum { STEP_MS = 100, REFUSES = -1, NEVER = 1000000 };

static struct sources s;
static uint64_t now;

static void begin(size_t count)
{
    now = 1000;
    sources_init(&s, "https://a", now);
    sources_add(&s, count > 1 ? "https://b" : "https://a");
    sources_add(&s, count > 2 ? "https://c" : "http://plain");
    check_int(s.count, count);
}

static void data_arrives(void)
{
    sources_heard(&s, true, now);
}

/* Makes attempts until data arrives. Each address refuses, or answers after so many milliseconds.
 * Returns the time that it took, or -1 if the download gave up. */
static int64_t time_to_data(const int delays[3])
{
    uint64_t began = now;
    for (int pause = 0; pause >= 0;) {
        now += (uint64_t)pause;
        int delay = delays[sources_begin(&s, now)[strlen("https://")] - 'a'];
        for (int waited = 0; delay != REFUSES && !sources_silent(&s, now); waited += STEP_MS) {
            if (waited >= delay) {
                data_arrives();
                return (int64_t)(now - began);
            }
            now += STEP_MS;
        }
        pause = sources_next(&s, delay != REFUSES, now);
    }
    return -1;
}

static void a_silent_host_is_left_within_seconds(void **state)
{
    (void)state;
    begin(3);
    data_arrives();
    check_int(time_to_data((int[]){NEVER, REFUSES, 0}), SOURCES_QUIET_MS);
}

static void an_address_that_broke_off_is_tried_again_first(void **state)
{
    (void)state;
    begin(3);
    data_arrives();
    check_int(sources_next(&s, false, now), 0);
    check_str(sources_begin(&s, now), "https://a");
}

static void a_slow_server_gets_through_and_is_then_waited_for(void **state)
{
    (void)state;
    begin(1);
    check(time_to_data((int[]){60000, 0, 0}) > 0);
    check_int(time_to_data((int[]){60000, 0, 0}), 60000);
}

static void the_commands_own_pause_is_not_a_silent_host(void **state)
{
    (void)state;
    begin(2);
    data_arrives();
    now += 3600 * 1000;
    check(!sources_silent(&s, now));
    data_arrives();
    check_int(time_to_data((int[]){NEVER, 0, 0}), SOURCES_QUIET_MS);
}

static void refusals_are_waited_out_only_after_data_has_arrived(void **state)
{
    static const int all[] = {REFUSES, REFUSES, REFUSES};
    (void)state;
    begin(3);
    check_int(time_to_data(all), -1);
    check_int(now, 1000);
    begin(3);
    data_arrives();
    check_int(time_to_data(all), -1);
    check_int(now, 1000 + SOURCES_REFUSED_MS);
}

static void it_finds_any_quick_host_and_ends_without_one(void **state)
{
    static const int kinds[] = {REFUSES, NEVER, 0, 3000, 10000};
    (void)state;
    for (unsigned n = 0; n < 2 * 5 * 5 * 5; n++) {
        const int delays[] = {kinds[n % 5], kinds[n / 5 % 5], kinds[n / 25 % 5]};
        bool answers = n % 5 >= 2 || n / 5 % 5 >= 2 || n / 25 % 5 >= 2;
        begin(3);
        if (n >= 125) {
            data_arrives();
        }
        check_int(time_to_data(delays) >= 0, answers);
        check(now <= 1000 + SOURCES_SILENT_MS + SOURCES_QUIET_MS);
    }
}

TEST_MAIN(cmocka_unit_test(a_silent_host_is_left_within_seconds),
          cmocka_unit_test(an_address_that_broke_off_is_tried_again_first),
          cmocka_unit_test(a_slow_server_gets_through_and_is_then_waited_for),
          cmocka_unit_test(the_commands_own_pause_is_not_a_silent_host),
          cmocka_unit_test(refusals_are_waited_out_only_after_data_has_arrived),
          cmocka_unit_test(it_finds_any_quick_host_and_ends_without_one))
