/* Hosts get the leader's table exactly, although only its changes travel. */
#include "test.h"

#include <stdlib.h>

#include "cluster/report_table.h"

static unsigned seed;

static unsigned dice(unsigned sides)
{
    return (unsigned)rand_r(&seed) % sides;
}

static json_t *report_in(json_t *table, size_t host)
{
    char id[24];
    (void)snprintf(id, sizeof(id), "%zu", host + 1);
    if (json_obj(json_obj(table, "reports"), id) == NULL) {
        json_object_set_new(json_obj(table, "reports"), id, json_pack("{s:s}", "version", "0.7.0"));
    }
    return json_obj(json_obj(table, "reports"), id);
}

static void change(json_t *table)
{
    json_t *hosts = json_arr(table, "hosts"), *report = report_in(table, dice(6));
    const char key[] = {(char)('1' + dice(6)), '\0'};
    unsigned kind = dice(40);
    if (kind == 0 && json_array_size(hosts) < 12) {
        json_array_append_new(hosts, json_object());
    } else if (kind == 1) {
        json_array_remove(hosts, dice(20));
    } else if (kind == 2) {
        json_object_del(json_obj(table, "reports"), key);
    } else if (kind < 8) {
        json_object_del(report, key);
    } else if (kind < 16) {
        json_object_set_new(json_array_get(hosts, dice(12)), key, json_integer(dice(3)));
    } else if (kind < 24) {
        json_array_append_new(json_arr(report, key), json_true());
    } else {
        json_object_set_new(report, key, dice(2) == 0 ? json_null() : json_array());
    }
}

/* The answer as it arrives. Adds its size to *@bytes. */
static json_t *answer_for(struct report_table *leader, const struct report_table_copy *copy,
                          json_t *table, uint64_t now_ms, size_t *bytes)
{
    json_auto_t *known = report_table_known(copy), *answer = json_copy(table);
    size_t size;
    report_table_encode(leader, known, now_ms, answer);
    char *text = json_text(answer, &size);
    json_t *arrived = json_parse(text, size);
    free(text);
    *bytes += size;
    return arrived;
}

static void copies_are_exact_despite_lost_answers_and_new_leaders(void **state)
{
    (void)state;
    for (unsigned run = 1; run <= 10; run++) {
        struct report_table leaders[2] = {{.id = 1}, {.id = 2}};
        struct report_table_copy copies[2] = {0};
        json_auto_t *table = json_pack("{s:[],s:{}}", "hosts", "reports");
        size_t bytes = 0, leader = 0;
        seed = run;
        for (unsigned step = 0; step < 1000; step++) {
            struct report_table_copy *copy = &copies[dice(2)];
            leader ^= dice(30) == 0;
            change(table);
            json_auto_t *answer = answer_for(&leaders[leader], copy, table, step, &bytes);
            if (dice(4) > 0 && !(report_table_decode(copy, answer) && json_equal(answer, table))) {
                fail_msg("the copy differs: seed %u, step %u", run, step);
            }
        }
        for (size_t i = 0; i < 2; i++) {
            report_table_clear(&leaders[i]);
            report_table_forget(&copies[i]);
        }
    }
}

/* What one host gets in five minutes in which only the clocks change. */
static size_t idle_bytes(size_t hosts)
{
    struct report_table leader = {.id = 1};
    struct report_table_copy copy = {0};
    json_auto_t *table = json_pack("{s:[],s:{}}", "hosts", "reports");
    size_t bytes = 0;
    for (size_t i = 0; i < hosts; i++) {
        json_array_append_new(json_arr(table, "hosts"), json_pack("{s:b}", "up", true));
    }
    for (int64_t ms = 0; ms < 300000; ms += 500) {
        for (size_t i = 0; i < hosts; i++) {
            json_set_int(report_in(table, i), "wall_us", ms * 1000);
        }
        json_auto_t *answer = answer_for(&leader, &copy, table, (uint64_t)ms, &bytes);
        check(report_table_decode(&copy, answer));
        check(ms - json_int(report_in(answer, 0), "wall_us", 0) / 1000 <= 8000);
    }
    report_table_clear(&leader);
    report_table_forget(&copy);
    return bytes;
}

static void the_clocks_of_many_hosts_cost_no_more_than_those_of_four(void **state)
{
    (void)state;
    check(idle_bytes(CLUSTER_HOSTS_MAX) < idle_bytes(4) * 11 / 10);
}

static void changes_to_another_version_are_refused(void **state)
{
    (void)state;
    struct report_table_copy copy = {.id = 1, .version = 5, .rows = json_object()};
    json_auto_t *answer = json_pack("{s:{s:i,s:i,s:{}}}", "table", "id", 1, "since", 6, "rows");
    check(!report_table_decode(&copy, answer));
    check_int(copy.version, 0);
}

TEST_MAIN(cmocka_unit_test(copies_are_exact_despite_lost_answers_and_new_leaders),
          cmocka_unit_test(the_clocks_of_many_hosts_cost_no_more_than_those_of_four),
          cmocka_unit_test(changes_to_another_version_are_refused))
