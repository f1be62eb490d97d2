#include "tessera/cluster/runs.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/metric_family.h"
#include "tessera/base/prometheus.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/meta/kinds.h"
#include "tessera/model/warning.h"

enum { WORD_MAX = 32, TEXT_MAX = 255, FACTS_MAX = 16, ID_TEXT = WORD_MAX + 16, US = 1000000 };
enum { REASONS_MAX = 16, FAILURES_MAX = 16, NEWER_MAX = 1000 };
static const int64_t year_ms = INT64_C(366) * 24 * 3600 * 1000;

/* --- a report ------------------------------------------------------------------------------- */

static bool is_word(const char *text)
{
    size_t size = text != NULL ? strlen(text) : 0;
    return size > 0 && size <= WORD_MAX && strspn(text, "abcdefghijklmnopqrstuvwxyz_") == size;
}

static bool is_line(const char *text)
{
    for (const char *p = text; p != NULL && *p != '\0'; p++) {
        if ((unsigned char)*p < ' ' || *p == 0x7f) {
            return false;
        }
    }
    return text != NULL && strlen(text) <= TEXT_MAX;
}

static bool is_duration(const json_t *report, const char *key)
{
    int64_t ms = json_int(report, key, -1);
    return json_object_get(report, key) == NULL || (ms >= 0 && ms <= year_ms);
}

static bool is_flag(const json_t *report, const char *key)
{
    return json_object_get(report, key) == NULL || json_is_boolean(json_object_get(report, key));
}

static bool are_facts(json_t *facts)
{
    const char *name;
    json_t *value;
    json_object_foreach(facts, name, value)
    {
        if (!is_word(name) || !json_is_integer(value)) {
            return false;
        }
    }
    return facts == NULL || (json_is_object(facts) && json_object_size(facts) <= FACTS_MAX);
}

static bool is_count(const json_t *count)
{
    int64_t images = json_int(count, "images", -1);
    return is_word(json_str(count, "reason")) && is_line(json_str(count, "why")) && images >= 0 &&
           images <= INT32_MAX && is_flag(count, "expected");
}

/* Each reason is a series of a metric, so it may come only once. */
static bool are_counts(const json_t *counts)
{
    json_auto_t *seen = tsr_need(json_object());
    if (!json_is_array(counts) || json_array_size(counts) > REASONS_MAX) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(counts); i++) {
        const json_t *count = json_array_get(counts, i);
        if (!is_count(count)) {
            return false;
        }
        json_set_bool(seen, json_str(count, "reason"), true);
    }
    return json_object_size(seen) == json_array_size(counts);
}

static void add_count(json_t *counts, const char *reason, int64_t images, const char *why,
                      bool expected)
{
    if (images > 0) {
        json_array_append_new(counts,
                              json_pack("{s:s,s:I,s:s,s:b}", "reason", reason, "images",
                                        (json_int_t)images, "why", why, "expected", expected));
    }
}

/* Of valid counts, this copies the known members, and leaves out reasons without images. */
static json_t *copy_counts(const json_t *counts)
{
    json_t *copy = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(counts); i++) {
        const json_t *count = json_array_get(counts, i);
        add_count(copy, json_str(count, "reason"), json_int(count, "images", 0),
                  json_str(count, "why"), json_bool(count, "expected", false));
    }
    return copy;
}

static bool has_outcome(const json_t *report, const char *outcome)
{
    return strcmp(json_str_or(report, "outcome", ""), outcome) == 0;
}

static int check_report(const json_t *report, struct err *err)
{
    bool failed = has_outcome(report, "failed");
    if (!is_word(json_str(report, "kind")) || !is_line(json_str(report, "subject"))) {
        return err_set(err, TSR_EINVAL,
                       "A run needs a kind of one word, and a subject of at most %d bytes.",
                       TEXT_MAX);
    }
    if (!failed && !has_outcome(report, "good") && !has_outcome(report, "started")) {
        return err_set(err, TSR_EINVAL, "The outcome must be started, good or failed.");
    }
    if (failed ? !is_line(json_str(report, "error")) : json_object_get(report, "error") != NULL) {
        return err_set(err, TSR_EINVAL,
                       "A failed run, and no other, has an error of at most %d bytes.", TEXT_MAX);
    }
    if (json_object_get(report, "machine") != NULL && !is_line(json_str(report, "machine"))) {
        return err_set(err, TSR_EINVAL, "machine must be a name of at most %d bytes.", TEXT_MAX);
    }
    if (!is_duration(report, "every_ms") || !is_duration(report, "took_ms")) {
        return err_set(err, TSR_EINVAL, "every_ms and took_ms must be between 0 and a year.");
    }
    if (!is_flag(report, "own_line") || !is_flag(report, "one_line")) {
        return err_set(err, TSR_EINVAL, "own_line and one_line must be true or false.");
    }
    if (!are_facts(json_object_get(report, "facts"))) {
        return err_set(err, TSR_EINVAL, "facts must be at most %d whole numbers with plain names.",
                       FACTS_MAX);
    }
    const json_t *counts = json_object_get(report, "unprotected");
    if (counts != NULL && !are_counts(counts)) {
        return err_set(
            err, TSR_EINVAL,
            "unprotected must list at most %d different reasons, each with reason, images and why.",
            REASONS_MAX);
    }
    return 0;
}

static const json_t *find_entry(const json_t *entries, const char *id)
{
    for (size_t i = 0; i < json_array_size(entries); i++) {
        if (strcmp(json_str_or(json_array_get(entries, i), "id", ""), id) == 0) {
            return json_array_get(entries, i);
        }
    }
    return NULL;
}

static void schedule_id(const json_t *report, char out[ID_TEXT])
{
    const char *subject = json_str(report, "subject");
    uint8_t digest[32];
    char hex[9];
    if (json_bool(report, "one_line", false)) {
        (void)str_copy(out, ID_TEXT, json_str(report, "kind"));
        return;
    }
    digest_of(DIGEST_SHA256, subject, strlen(subject), digest);
    hex_encode(digest, 4, hex);
    (void)snprintf(out, ID_TEXT, "%s-%s", json_str(report, "kind"), hex);
}

/* Some facts say where the schedule is. A run by hand does not know them, so they stay. */
static json_t *facts_after(const json_t *entry, const json_t *report)
{
    static const char *const of_schedule[] = {"host_id", "by_timer"};
    const json_t *reported = json_obj(report, "facts");
    json_t *facts = tsr_need(reported != NULL ? json_deep_copy(reported) : json_object());
    for (size_t i = 0; i < array_len(of_schedule) && json_int(report, "every_ms", 0) == 0; i++) {
        json_t *known = json_object_get(json_obj(entry, "facts"), of_schedule[i]);
        if (known != NULL && json_object_get(facts, of_schedule[i]) == NULL &&
            json_object_size(facts) < FACTS_MAX) {
            json_object_set(facts, of_schedule[i], known);
        }
    }
    return facts;
}

/* A stored number that is out of range counts as absent. */
static int64_t bounded(const json_t *entry, const char *key, int64_t max)
{
    int64_t value = json_int(entry, key, 0);
    return value > 0 && value <= max ? value : 0;
}

/* Two machines may back up to disks of their own at the same path, and so share an entry. The
 * success of one then says nothing about the other. So the entry remembers who has failed, until
 * that machine succeeds, or is silent for so long that its schedule must have moved. */
static void note_failures(json_t *entry, const json_t *report, int64_t now_us)
{
    /* The subject of a kind with one line is the cluster's, at which its hosts take turns. */
    const char *machine = json_bool(report, "one_line", false) ? NULL : json_str(report, "machine");
    /* Version 0.9 has ended failures by removing only the error. */
    json_t *before = json_str(entry, "error") != NULL ? json_obj(entry, "failures") : NULL;
    json_t *failures = tsr_need(json_object()), *failure, *own = NULL;
    const char *name;
    json_object_foreach(before, name, failure)
    {
        int64_t silence_us = bounded(failure, "every_ms", year_ms) * 1000 * 3 / 2;
        if (machine != NULL && strcmp(name, machine) == 0) {
            own = failure;
        } else if (!has_outcome(report, "good") ||
                   json_int(failure, "heard_at", 0) > now_us - silence_us) {
            json_object_set(failures, name, failure);
        }
    }
    const char *error = json_str(has_outcome(report, "started") ? own : report, "error");
    bool by_hand = json_int(report, "every_ms", 0) == 0;
    int64_t every_ms = json_int(by_hand && own != NULL ? own : entry, "every_ms", 0);
    if (machine != NULL && error != NULL && every_ms > 0 &&
        json_object_size(failures) < FAILURES_MAX) {
        json_object_set_new(failures, machine,
                            json_pack("{s:s,s:I,s:I}", "error", error, "every_ms",
                                      (json_int_t)every_ms, "heard_at", (json_int_t)now_us));
    }
    bool none = json_object_size(failures) == 0;
    json_object_set_new(entry, "failures", failures);
    if (none) {
        json_object_del(entry, "failures");
    }
}

/* After a good run. The cause goes into `error`, from which the warning is made. */
static void keep_other_failure(json_t *entry)
{
    void *first = json_object_iter(json_obj(entry, "failures"));
    if (first != NULL) {
        const char *cause = json_str_or(json_object_iter_value(first), "error", "");
        json_object_set_new(entry, "error",
                            json_sprintf("%s (on %s)", cause, json_object_iter_key(first)));
        json_object_del(json_obj(entry, "facts"), "host_id"); /* the warning would blame it */
    }
}

static void note_report(json_t *entry, const json_t *report, int64_t now_us)
{
    if (!json_equal(json_object_get(entry, "subject"), json_object_get(report, "subject"))) {
        json_object_del(entry, "good_at"); /* these say nothing about this subject */
        json_object_del(entry, "failures");
        json_object_del(entry, "unprotected");
    }
    json_set_str(entry, "kind", json_str(report, "kind"));
    json_set_str(entry, "subject", json_str(report, "subject"));
    if (json_int(report, "every_ms", 0) > 0) {
        json_set_int(entry, "every_ms", json_int(report, "every_ms", 0));
    }
    note_failures(entry, report, now_us);
    if (has_outcome(report, "started")) {
        json_set_int(entry, "since", json_int(entry, "since", now_us));
        return;
    }
    json_set_int(entry, "ended_at", now_us);
    json_set_str(entry, "error", json_str(report, "error"));
    json_object_set_new(entry, "facts", facts_after(entry, report));
    int64_t began_us = now_us - json_int(report, "took_ms", 0) * 1000;
    if (has_outcome(report, "good")) {
        json_set_int(entry, "good_at", began_us);
        json_object_del(entry, "unprotected");
        keep_other_failure(entry);
    }
    /* A run that failed before it could count has protected nothing, so the last counts stay. */
    if (json_arr(report, "unprotected") != NULL) {
        json_object_set_new(entry, "unprotected", copy_counts(json_arr(report, "unprotected")));
        json_set_int(entry, "counted_at", began_us);
    }
}

static json_t *entry_command(const char *op, const char *id, const json_t *old)
{
    return tsr_need(json_pack("{s:s,s:s,s:s,s:I}", "op", op, "kind", dir_kind_name(DIR_RUN), "id",
                              id, "version", (json_int_t)json_int(old, "version", 0)));
}

/* The runs by hand were trials of the schedule that begins now. */
static bool is_trial(const json_t *by_hand, const json_t *report)
{
    return json_equal(json_object_get(by_hand, "subject"), json_object_get(report, "subject"));
}

int runs_command(const json_t *entries, const json_t *report, int64_t now_us, json_t **out,
                 struct err *err)
{
    char own[ID_TEXT];
    *out = NULL;
    int rv = check_report(report, err);
    if (rv != 0) {
        return rv;
    }
    schedule_id(report, own);
    const char *kind = json_str(report, "kind");
    bool scheduled = json_int(report, "every_ms", 0) > 0 || json_bool(report, "own_line", false) ||
                     find_entry(entries, own) != NULL;
    const char *id = scheduled ? own : kind;
    const json_t *old = find_entry(entries, id), *by_hand = find_entry(entries, kind);
    bool adopts = scheduled && old == NULL && is_trial(by_hand, report);
    if (old == NULL && !adopts && json_array_size(entries) >= RUNS_MAX) {
        return err_set(err, TSR_ECONFLICT, "The cluster keeps the runs of at most %d schedules.",
                       RUNS_MAX);
    }
    const json_t *before = adopts ? by_hand : old;
    json_auto_t *entry = tsr_need(before != NULL ? json_deep_copy(before) : json_object());
    note_report(entry, report, now_us);
    if (has_outcome(report, "started") && (!scheduled || json_equal(entry, old))) {
        return 0;
    }
    json_set_str(entry, "id", id);
    json_set_int(entry, "version", json_int(old, "version", 0) + 1);
    *out = entry_command("dir.put", id, old);
    json_object_set(*out, "value", entry);
    if (adopts) {
        *out = tsr_need(json_pack("{s:s,s:[o,o]}", "op", "batch", "commands",
                                  entry_command("dir.delete", kind, by_hand), *out));
    }
    return 0;
}

/* --- images that are newer than a backup ---------------------------------------------------- */

struct newer {
    int64_t since_us, seen, images;
};

/* The newest image comes first, so the walk ends at the first older one. */
static int count_if_newer(void *arg, struct meta_view *view, const struct meta_text *record)
{
    static const char *const members[] = {"created_at", "manifest", NULL};
    struct newer *n = arg;
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    (void)view;
    if (json_int(image, "created_at", 0) < n->since_us || ++n->seen > NEWER_MAX) {
        return TSR_ECANCELED;
    }
    n->images += json_str(image, "manifest") != NULL;
    return 0;
}

static void walk_newer(struct meta_view *view, bool hidden, struct newer *n)
{
    const struct meta_image_query query = {.admin = true,
                                           .visibility = "all",
                                           .hidden = hidden,
                                           .also = count_if_newer,
                                           .also_arg = n,
                                           .limit = 1};
    json_auto_t *none = NULL;
    bool more = false;
    (void)meta_image_list(view, &query, &none, &more); /* STATE_DAMAGED tells a real failure */
}

void runs_count_newer(struct meta_view *view, json_t *entries)
{
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        json_t *counts = json_arr(entry, "unprotected");
        struct newer n = {.since_us = json_int(entry, "counted_at", 0)};
        if (counts == NULL || strcmp(json_str_or(entry, "kind", ""), "backup") != 0) {
            continue;
        }
        walk_newer(view, false, &n);
        walk_newer(view, true, &n);
        const char *why = n.seen > NEWER_MAX ? "the last backup is older than these and more"
                                             : "the last backup is older";
        add_count(counts, "newer", n.images, why, true);
    }
}

/* --- the status ----------------------------------------------------------------------------- */

static json_t *time_or_null(int64_t us)
{
    char text[TIME_TEXT];
    time_format_seconds(us, text);
    return us > 0 ? json_string(text) : json_null();
}

static int64_t sum_counts(const json_t *counts)
{
    int64_t sum = 0;
    for (size_t i = 0; i < json_array_size(counts); i++) {
        sum += json_int(json_array_get(counts, i), "images", 0);
    }
    return sum;
}

static void render_counts(json_t *run, const json_t *stored)
{
    bool known = are_counts(stored);
    json_object_set_new(run, "unprotected", known ? copy_counts(stored) : json_array());
    json_object_set_new(run, "unprotected_images",
                        known ? json_integer(sum_counts(stored)) : json_null());
}

static json_t *render_entry(const json_t *entry, int64_t now_us)
{
    const int64_t latest_us = 1000 * year_ms * 1000;
    int64_t every_us = bounded(entry, "every_ms", year_ms) * 1000;
    int64_t ended = bounded(entry, "ended_at", latest_us);
    int64_t good = bounded(entry, "good_at", latest_us), since = bounded(entry, "since", latest_us);
    int64_t due = every_us > 0 ? (ended > since ? ended : since) + every_us : 0;
    json_t *facts = json_obj(entry, "facts");
    int64_t age_us = now_us > good ? now_us - good : 0;
    json_t *run = tsr_need(json_object());
    json_set_str(run, "id", json_str_or(entry, "id", ""));
    json_set_str(run, "kind", json_str_or(entry, "kind", ""));
    json_set_str(run, "subject", json_str_or(entry, "subject", ""));
    json_object_set_new(run, "every_seconds",
                        every_us > 0 ? json_integer(every_us / US) : json_null());
    json_object_set_new(run, "ended_at", time_or_null(ended));
    json_object_set_new(run, "good_at", time_or_null(good));
    json_object_set_new(run, "age_seconds", good > 0 ? json_integer(age_us / US) : json_null());
    json_object_set_new(run, "due_at", time_or_null(due));
    json_set_str(run, "error", json_str(entry, "error"));
    /* Runs differ in length, so one is overdue only after half an interval more. */
    json_set_bool(run, "overdue", due > 0 && now_us > due + every_us / 2);
    json_object_set_new(run, "facts",
                        facts != NULL && are_facts(facts) ? json_deep_copy(facts) : json_object());
    render_counts(run, json_arr(entry, "unprotected"));
    return run;
}

json_t *runs_render(const json_t *entries, int64_t now_us)
{
    json_t *runs = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_array_append_new(runs, render_entry(json_array_get(entries, i), now_us));
    }
    return runs;
}

static void warn_of_unprotected(const json_t *run, json_t *list)
{
    const json_t *counts = json_arr(run, "unprotected");
    for (size_t i = 0; i < json_array_size(counts); i++) {
        const json_t *count = json_array_get(counts, i);
        char images[COUNT_TEXT];
        struct warning w = {.code = WARNING_IMAGES_UNPROTECTED,
                            .reason = json_str(run, "kind"),
                            .detail = json_str(count, "why")};
        if (!json_bool(count, "expected", false)) {
            warning_add(list, w, "%s (%s) does not protect %s: %s", json_str(run, "id"),
                        json_str(run, "subject"),
                        str_count(images, json_int(count, "images", 0), "image"), w.detail);
        }
    }
}

void runs_warnings(const json_t *runs, json_t *list)
{
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        const char *error = json_str(run, "error"), *good = json_str(run, "good_at");
        const char *id = json_str(run, "id"), *subject = json_str(run, "subject");
        const char *last = good != NULL ? "the last good run began at " : "no run was good yet";
        struct warning w = {.code = error != NULL ? WARNING_RUN_FAILED : WARNING_RUN_OVERDUE,
                            .reason = json_str(run, "kind"),
                            .detail = error};
        good = good != NULL ? good : "";
        if (error != NULL) {
            warning_add(list, w, "%s (%s) has failed: %s; %s%s", id, subject, error, last, good);
            continue;
        }
        warn_of_unprotected(run, list);
        if (json_bool(run, "overdue", false)) {
            warning_add(list, w, "%s (%s) was due at %s; %s%s", id, subject,
                        json_str(run, "due_at"), last, good);
        }
    }
}

/* --- the metrics ---------------------------------------------------------------------------- */

static void put_sample(struct buf *out, const char *metric, const json_t *run, const char *label,
                       const char *word, int64_t value)
{
    const struct prometheus_label labels[] = {{"kind", json_str_or(run, "kind", "")},
                                              {"run", json_str_or(run, "id", "")},
                                              {"subject", json_str_or(run, "subject", "")},
                                              {label, word},
                                              {0}};
    (void)prometheus_sample(out, metric, labels, "%lld", (long long)value);
}

static void put_samples(struct buf *out, const char *metric, const json_t *run, const char *key)
{
    json_t *value = json_object_get(run, key), *number;
    const char *fact;
    json_object_foreach(value, fact, number)
    {
        put_sample(out, metric, run, "fact", fact, json_integer_value(number));
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *count = json_array_get(value, i);
        put_sample(out, metric, run, "reason", json_str_or(count, "reason", ""),
                   json_int(count, "images", 0));
    }
    if (json_is_integer(value)) {
        put_sample(out, metric, run, NULL, NULL, json_integer_value(value));
    } else if (json_is_boolean(value) || strcmp(key, "error") == 0) {
        put_sample(out, metric, run, NULL, NULL, json_is_true(value) || json_is_string(value));
    }
}

int runs_metric_render(const json_t *runs, struct buf *out)
{
    static const char *const gauges[][2] = {
        {"tessera_run_age_seconds", "age_seconds"},
        {"tessera_run_failed", "error"},
        {"tessera_run_overdue", "overdue"},
        {"tessera_run_fact", "facts"},
        {"tessera_run_unprotected_images", "unprotected"},
    };
    for (size_t g = 0; g < array_len(gauges) && json_array_size(runs) > 0; g++) {
        (void)metric_family_begin(out, gauges[g][0]);
        for (size_t i = 0; i < json_array_size(runs); i++) {
            put_samples(out, gauges[g][0], json_array_get(runs, i), gauges[g][1]);
        }
    }
    return out->failed ? TSR_ENOMEM : 0;
}
