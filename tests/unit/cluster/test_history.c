/* The ring of the last day's traffic and space. */
#include "test.h"

#include <stdlib.h>

#include "cluster/status/history.h"

static const uint64_t day_ms = (uint64_t)HISTORY_STEP_MS * HISTORY_STEPS;

static int64_t sum_of(const struct history *h, const char *key)
{
    json_t *all = history_json(h, INT64_C(1800000000000000)), *sample;
    int64_t sum = 0;
    size_t i;
    json_array_foreach(json_arr(all, "samples"), i, sample)
    {
        sum += json_int(sample, key, 0);
    }
    json_decref(all);
    return sum;
}

static void only_the_last_day_is_kept(void **state)
{
    (void)state;
    struct history *h = history_new();
    struct history_reading r = {.host = 1};
    for (uint64_t ms = 0; ms < 3 * day_ms; ms += 60000) {
        r.bytes_in += 60;
        history_add(h, ms, &r, 1, (struct capacity){0});
    }
    check(sum_of(h, "seconds") == 86400);
    check(sum_of(h, "bytes_in") == 86400);
    history_add(h, 5 * day_ms, &r, 1, (struct capacity){0}); /* the machine slept */
    check(sum_of(h, "bytes_in") == 0);
    free(h);
}

static void new_restarted_and_silent_hosts_make_no_peak(void **state)
{
    (void)state;
    struct history *h = history_new();
    const struct history_reading readings[][2] = {
        {{1, 0, 5000, 100, 70}, {2, -1, -1, -1, -1}},
        {{2, 0, 9000, 100, 50}, {1, 0, 5007, 100, 70}},
        {{1, 0, 4000, 100, 70}, {3, 0, 9900, 100, 50}},
        {{1, 0, 4010, 100, 60}, {3, 0, 9903, -1, 50}},
    };
    for (size_t i = 0; i < 4; i++) {
        history_add(h, 1000 * (i + 1), readings[i], 2, (struct capacity){0});
    }
    check(sum_of(h, "bytes_out") == 20);
    check(sum_of(h, "used_bytes") == 40);
    check(sum_of(h, "total_bytes") == 100);
    free(h);
}

TEST_MAIN(cmocka_unit_test(only_the_last_day_is_kept),
          cmocka_unit_test(new_restarted_and_silent_hosts_make_no_peak))
