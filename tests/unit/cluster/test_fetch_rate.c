/* What a host tells of replicas that it lacks: how fast they come, over some seconds. */
#include "service.h"

enum { MEASURE_MS = 4000 };

/* A report each half second. */
static int64_t rate_after(uint64_t ms)
{
    passes(ms);
    return json_int(w.report, "replicas_fetch_rate", -1);
}

static void the_rate_is_that_of_the_last_four_seconds(void **state)
{
    (void)state;
    service_open(3, 3);
    leads(false);
    check_int(rate_after(1000), -1); /* nothing is missing */
    w.replicas = (struct replicator_stats){.missing = 2, .partial_bytes = 5, .no_room = 1};
    check_int(rate_after(500), 0);
    check_int(json_int(w.report, "replicas_partial_bytes", 0), 5);
    check_int(json_int(w.report, "replicas_no_room", 0), 1);
    w.replicas.fetched_bytes = 8000000;
    check_int(rate_after(MEASURE_MS - 500), 0);
    int64_t rate = rate_after(500);
    assert_in_range(rate, 1990000, 2000000);
    check_int(rate_after(MEASURE_MS - 500), rate);
    check_int(rate_after(500), 0); /* nothing has come since */
    w.replicas.fetched_bytes = 9000000;
    rate = rate_after(MEASURE_MS);
    assert_in_range(rate, 249000, 250000);
    w.replicas.fetched_bytes = 10; /* its replicator began anew */
    check_int(rate_after(500), rate);
    w.replicas.fetched_bytes = 4010;
    rate = rate_after(MEASURE_MS);
    assert_in_range(rate, 990, 1000);
    w.replicas.missing = 0;
    check_int(rate_after(500), -1);
    service_close();
}

static void lost_data_is_told_with_its_names_as_far_as_they_are_kept(void **state)
{
    (void)state;
    static const struct {
        uint64_t lost;
        size_t names;
    } rows[] = {{1, 1}, {REPLICATOR_LOST_MAX, REPLICATOR_LOST_MAX}, {100, REPLICATOR_LOST_MAX}};
    service_open(3, 3);
    leads(false);
    passes(1000);
    check(json_object_get(w.report, "data_lost") == NULL);
    for (unsigned i = 0; i < REPLICATOR_LOST_MAX; i++) {
        memset(w.lost[i].bytes, (int)(0x10 + i), 32);
    }
    for (size_t i = 0; i < array_len(rows); i++) {
        w.lost_count = rows[i].lost;
        passes(1000);
        const json_t *names = json_arr(w.report, "data_lost_names");
        check_int(json_int(w.report, "data_lost", 0), rows[i].lost);
        check_int(json_array_size(names), rows[i].names);
        const char *name = json_string_value(json_array_get(names, rows[i].names - 1));
        check(name != NULL && strlen(name) == 64);
        check_int(name[1], "0123456789abcdef"[(rows[i].names - 1) % 16]);
    }
    service_close();
}

/* How far a repair is: what came since the host last had all replicas, pauses of ten seconds at
 * most included. */
static void what_came_is_counted_from_the_first_replica_that_lacked(void **state)
{
    (void)state;
    static const struct {
        uint64_t pause_ms;
        bool anew;
    } rows[] = {{5000, false}, {9000, false}, {11000, true}};
    service_open(3, 3);
    leads(false);
    w.replicas = (struct replicator_stats){.fetched_bytes = 1000};
    passes(1000);
    check(json_object_get(w.report, "replicas_since") == NULL);
    w.replicas.missing = 3;
    passes(1000);
    int64_t since = json_int(w.report, "replicas_since", 0);
    check(llabs(loop_wall_us(w.loop) - since) < 1500000);
    check_int(json_int(w.report, "replicas_fetched", -1), 0);
    for (size_t i = 0; i < array_len(rows); i++) {
        w.replicas.fetched_bytes += 500;
        passes(1000);
        check_int(json_int(w.report, "replicas_fetched", -1), 500 * (i + 1));
        w.replicas.missing = 0;
        passes(rows[i].pause_ms);
        check(json_object_get(w.report, "replicas_fetched") == NULL);
        w.replicas.missing = 1;
        passes(1000);
        check_int(json_int(w.report, "replicas_since", 0) != since, rows[i].anew);
        check_int(json_int(w.report, "replicas_fetched", -1), rows[i].anew ? 0 : 500 * (i + 1));
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(the_rate_is_that_of_the_last_four_seconds),
          cmocka_unit_test(what_came_is_counted_from_the_first_replica_that_lacked),
          cmocka_unit_test(lost_data_is_told_with_its_names_as_far_as_they_are_kept))
