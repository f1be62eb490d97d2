/* Reports of timed commands, and what the status makes of them. */
#include "test.h"

#include <stdlib.h>
#include <string.h>

#include "meta/snapshot/plain.h"
#include "tessera/cluster/runs.h"

enum { HOUR_MS = 3600 * 1000 };
static const int64_t hour_us = INT64_C(1000) * HOUR_MS, start_us = INT64_C(1800000000000000);

static void check_backups_keep(const json_t *entry)
{
    char unknown[PLAIN_UNKNOWN_TEXT] = "";
    json_auto_t *copy = json_deep_copy(entry);
    check_ok(plain_entry("run", copy, unknown));
    check_str(unknown, "");
    check(json_equal(copy, entry));
}

static void apply(json_t *entries, const json_t *command)
{
    const json_t *parts = json_arr(command, "commands");
    for (size_t i = 0; i < json_array_size(parts); i++) {
        apply(entries, json_array_get(parts, i));
    }
    for (size_t i = 0; parts == NULL && i < json_array_size(entries); i++) {
        const json_t *old = json_array_get(entries, i);
        if (json_equal(json_object_get(old, "id"), json_object_get(command, "id"))) {
            check_int(json_int(command, "version", -1), json_int(old, "version", 0));
            check_ok(json_array_remove(entries, i));
        }
    }
    if (json_obj(command, "value") != NULL) {
        check_backups_keep(json_obj(command, "value"));
        check_ok(json_array_append(entries, json_obj(command, "value")));
    }
}

static int send_json(json_t *entries, const json_t *body, int64_t now_us)
{
    struct err err = {0};
    json_auto_t *command = NULL;
    int rv = runs_command(entries, body, now_us, &command, &err);
    if (command != NULL) {
        apply(entries, command);
    }
    return rv;
}

static int report(json_t *entries, const char *subject, const char *outcome, int every_ms,
                  int64_t now_us)
{
    json_auto_t *body =
        json_pack("{s:s,s:s,s:s,s:i,s:s*}", "kind", "backup", "subject", subject, "outcome",
                  outcome, "every_ms", every_ms, "error", outcome[0] == 'f' ? "full" : NULL);
    return send_json(entries, body, now_us);
}

static void check_warning(const json_t *entries, int64_t now_us, const char *code)
{
    json_auto_t *runs = runs_render(entries, now_us), *list = json_array();
    runs_warnings(runs, list);
    check_int(json_array_size(list), code[0] != '\0');
    check_str(json_str_or(json_array_get(list, 0), "code", ""), code);
}

static void runs_that_only_start_become_overdue(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report(entries, "/a", "started", HOUR_MS, start_us));
    check_ok(report(entries, "/a", "started", HOUR_MS, start_us + hour_us));
    check_warning(entries, start_us + hour_us * 3 / 2, "");
    check_warning(entries, start_us + hour_us * 3 / 2 + 1, "RUN_OVERDUE");
    check_ok(report(entries, "/a", "good", 0, start_us + 2 * hour_us));
    check_warning(entries, start_us + 3 * hour_us, "");
    check_warning(entries, start_us + 4 * hour_us, "RUN_OVERDUE");
}

static void another_subject_hides_no_failure(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report(entries, "/a", "failed", HOUR_MS, start_us));
    check_ok(report(entries, "/b", "good", HOUR_MS, start_us));
    check_ok(report(entries, "/c", "good", 0, start_us));
    check_warning(entries, start_us, "RUN_FAILED");
    check_ok(report(entries, "/a", "good", 0, start_us));
    check_warning(entries, start_us, "");
}

static void report_from(json_t *entries, const char *machine, const char *outcome, int every_ms,
                        int64_t now_us)
{
    json_auto_t *body = json_pack("{s:s,s:s,s:s*,s:s,s:i,s:s*}", "kind", "backup", "subject", "/a",
                                  "machine", machine, "outcome", outcome, "every_ms", every_ms,
                                  "error", outcome[0] == 'f' ? "full" : NULL);
    check_ok(send_json(entries, body, now_us));
}

/* Three machines with different intervals report in a random order. */
static void a_failure_lasts_until_its_machine_succeeds_or_falls_silent(void **state)
{
    static const char *const names[] = {"a", "b", "c"};
    static const char *const outcomes[] = {"good", "failed", "started"};
    json_auto_t *entries = json_array();
    int64_t now_us = start_us, heard_us[3] = {0};
    bool failed[3] = {false};
    unsigned seed = 1;
    (void)state;
    for (int step = 0; step < 3000; step++) {
        int who = rand_r(&seed) % 3;
        const char *outcome = outcomes[rand_r(&seed) % 3];
        now_us += rand_r(&seed) % 4 * hour_us / 2;
        report_from(entries, names[who], outcome, (who + 1) * HOUR_MS, now_us);
        heard_us[who] = now_us;
        failed[who] = failed[who] || outcome[0] == 'f';
        for (int i = 0; i < 3 && outcome[0] == 'g'; i++) {
            failed[i] = failed[i] && i != who && now_us - heard_us[i] < (i + 1) * hour_us * 3 / 2;
        }
        check_int(json_array_size(entries), 1);
        check_int(json_str(json_array_get(entries, 0), "error") != NULL,
                  failed[0] || failed[1] || failed[2]);
    }
}

static void any_success_ends_a_failure_without_a_machine_or_a_schedule(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    report_from(entries, "a", "failed", 0, start_us);
    report_from(entries, "b", "good", 0, start_us);
    check_warning(entries, start_us, "");
    report_from(entries, NULL, "failed", HOUR_MS, start_us);
    report_from(entries, "b", "good", HOUR_MS, start_us);
    check_warning(entries, start_us, "");
}

/* A job in a container may have another name each time. */
static void remembered_failures_are_limited(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    for (int i = 0; i < 40; i++) {
        char name[] = {(char)('0' + i), '\0'};
        report_from(entries, name, "failed", HOUR_MS, start_us + i * hour_us);
    }
    check_int(json_object_size(json_obj(json_array_get(entries, 0), "failures")), 16);
    report_from(entries, "other", "good", HOUR_MS, start_us + 41 * hour_us);
    check(json_obj(json_array_get(entries, 0), "failures") == NULL);
    check_warning(entries, start_us + 41 * hour_us, "");
}

static void a_kind_with_one_line_forgets_its_former_subject(void **state)
{
    json_auto_t *entries = json_array();
    json_auto_t *body =
        json_pack("{s:s,s:s,s:s,s:i,s:s,s:b}", "kind", "ceph", "subject", "typo", "outcome",
                  "failed", "every_ms", HOUR_MS, "error", "no pool", "one_line", true);
    (void)state;
    check_ok(send_json(entries, body, start_us));
    check_warning(entries, start_us, "RUN_FAILED");
    json_set_str(body, "subject", "images");
    json_set_str(body, "outcome", "good");
    json_object_del(body, "error");
    check_ok(send_json(entries, body, start_us + 9 * hour_us));
    check_warning(entries, start_us + 9 * hour_us, "");
    check_warning(entries, start_us + 11 * hour_us, "RUN_OVERDUE");
}

static void runs_by_hand_leave_one_entry(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report(entries, "/typo", "failed", 0, start_us));
    check_warning(entries, start_us, "RUN_FAILED");
    check_ok(report(entries, "/a", "good", 0, start_us));
    check_warning(entries, start_us + 999 * hour_us, "");
    check_ok(report(entries, "/a", "started", HOUR_MS, start_us + hour_us));
    check_int(json_array_size(entries), 1);
    check_int(json_int(json_array_get(entries, 0), "good_at", 0), start_us);
}

static void a_good_run_counts_only_for_its_subject(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report(entries, "/a", "good", 0, start_us));
    check_ok(report(entries, "/typo", "failed", 0, start_us));
    json_auto_t *by_hand = runs_render(entries, start_us);
    check_str(json_str(json_array_get(by_hand, 0), "subject"), "/typo");
    check(json_is_null(json_object_get(json_array_get(by_hand, 0), "good_at")));
    check_ok(report(entries, "/typo", "started", HOUR_MS, start_us));
    json_auto_t *timed = runs_render(entries, start_us);
    check(json_is_null(json_object_get(json_array_get(timed, 0), "good_at")));
}

static void a_good_time_belongs_to_its_subject(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report(entries, "/a", "good", 0, start_us));
    check_ok(report(entries, "/a", "failed", 0, start_us + hour_us));
    check_int(json_int(json_array_get(entries, 0), "good_at", 0), start_us);
    check_ok(report(entries, "/b", "failed", 0, start_us + hour_us));
    check_int(json_int(json_array_get(entries, 0), "good_at", 0), 0);
}

static void schedules_are_limited(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    for (int i = 0; i <= RUNS_MAX; i++) {
        char subject[] = {'/', (char)('0' + i), '\0'};
        check_int(report(entries, subject, "good", HOUR_MS, start_us),
                  i < RUNS_MAX ? 0 : TSR_ECONFLICT);
    }
    check_ok(report(entries, "/0", "good", HOUR_MS, start_us));
}

static int report_counts(json_t *entries, const char *counts)
{
    json_auto_t *body =
        json_pack("{s:s,s:s,s:s}", "kind", "backup", "subject", "/a", "outcome", "good");
    check_ok(json_object_set_new(body, "unprotected", json_parse(counts, strlen(counts))));
    return send_json(entries, body, start_us);
}

/* -1: the status does not know. */
static int64_t unprotected_images(const json_t *entries)
{
    json_auto_t *runs = runs_render(entries, start_us);
    return json_int(json_array_get(runs, 0), "unprotected_images", -1);
}

#define LOST(images) "{\"reason\":\"lost\",\"why\":\"\",\"images\":" #images "}"
#define WAITING "{\"reason\":\"waiting\",\"why\":\"\",\"images\":4,\"expected\":true}"

static void only_unexpected_counts_warn(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report_counts(entries, "[" LOST(3) "," WAITING "]"));
    check_int(unprotected_images(entries), 7);
    check_warning(entries, start_us, "IMAGES_UNPROTECTED");
    check_ok(report_counts(entries, "[" LOST(0) "," WAITING "]"));
    check_int(unprotected_images(entries), 4);
    check_warning(entries, start_us, "");
}

static void counts_outlast_a_failure_of_their_subject(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_ok(report_counts(entries, "[" LOST(3) "]"));
    check_ok(report(entries, "/a", "failed", 0, start_us));
    check_int(unprotected_images(entries), 3);
    check_warning(entries, start_us, "RUN_FAILED");
    check_ok(report(entries, "/b", "failed", 0, start_us));
    check_int(unprotected_images(entries), -1);
}

static void bad_counts_are_refused(void **state)
{
    json_auto_t *entries = json_array();
    (void)state;
    check_int(report_counts(entries, LOST(1)), TSR_EINVAL);
    check_int(report_counts(entries, "[{}]"), TSR_EINVAL);
    check_int(report_counts(entries, "[" LOST(-1) "]"), TSR_EINVAL);
    check_int(report_counts(entries, "[" LOST(9223372036854775807) "]"), TSR_EINVAL);
    check_int(report_counts(entries, "[" LOST(1) "," LOST(2) "]"), TSR_EINVAL);
}

static void bad_reports_are_refused(void **state)
{
    static const char *const changes[] = {
        "{\"kind\":\"Back up\"}",   "{\"kind\":\"\"}",         "{\"subject\":\"a\\nb\"}",
        "{\"subject\":7}",          "{\"outcome\":\"fine\"}",  "{\"outcome\":\"failed\"}",
        "{\"error\":\"x\"}",        "{\"every_ms\":-1}",       "{\"took_ms\":9223372036854775807}",
        "{\"facts\":{\"a\":\"\"}}", "{\"facts\":{\"a b\":1}}", "{\"facts\":[]}",
        "{\"machine\":7}"};
    json_auto_t *entries = json_array();
    (void)state;
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        json_auto_t *body =
            json_pack("{s:s,s:s,s:s}", "kind", "backup", "subject", "/a", "outcome", "good");
        check_ok(json_object_update_new(body, json_parse(changes[i], strlen(changes[i]))));
        check_int(send_json(entries, body, start_us), TSR_EINVAL);
    }
    check_int(json_array_size(entries), 0);
}

TEST_MAIN(cmocka_unit_test(runs_that_only_start_become_overdue),
          cmocka_unit_test(another_subject_hides_no_failure),
          cmocka_unit_test(a_kind_with_one_line_forgets_its_former_subject),
          cmocka_unit_test(a_failure_lasts_until_its_machine_succeeds_or_falls_silent),
          cmocka_unit_test(any_success_ends_a_failure_without_a_machine_or_a_schedule),
          cmocka_unit_test(remembered_failures_are_limited),
          cmocka_unit_test(runs_by_hand_leave_one_entry),
          cmocka_unit_test(a_good_run_counts_only_for_its_subject),
          cmocka_unit_test(a_good_time_belongs_to_its_subject),
          cmocka_unit_test(only_unexpected_counts_warn),
          cmocka_unit_test(counts_outlast_a_failure_of_their_subject),
          cmocka_unit_test(bad_counts_are_refused), cmocka_unit_test(schedules_are_limited),
          cmocka_unit_test(bad_reports_are_refused))
