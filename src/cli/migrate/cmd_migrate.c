/* tessera migrate glance: copies everything from a Glance into this cluster, while Glance stays in
 * use. Every run first compares both services. So the next run copies what has changed since, and
 * what an earlier run left out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/closing.h"
#include "agents/copy/migrate/data.h"
#include "agents/copy/migrate/glance_rules.h"
#include "agents/copy/migrate/lost_data.h"
#include "agents/copy/migrate/pairs.h"
#include "cli/migrate/commands.h"
#include "cli/migrate/migration.h"
#include "cli/migrate/report.h"
#include "cli/terminal/confirm.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"

enum { JOBS = 4, JOBS_MAX = 32 };

struct options {
    const char *from;
    bool plan, check, remove, force, yes;
    int64_t jobs;
};

/* --- the two sides -------------------------------------------------------------------------- */

/* Hosts before 0.8.0 answer 404, and know of no registration. The copy does not depend on it. */
static void find_registration(struct migration *m, struct site_link *target)
{
    json_auto_t *answer = NULL;
    struct err err = {0};
    int got = site_call(target, "GET", "/v1/keystone/registrations", NULL, &answer, &err);
    late_begin(&m->late, &m->source, got == 200 ? answer : NULL);
    if (got != 200 && got != 404) {
        (void)fprintf(stderr,
                      "tessera: warning: this run cannot tell whether Glance has accepted images "
                      "since `tessera keystone register`: %s\n",
                      err.msg);
    }
}

static int open_tessera(struct cli *cli, struct migration *m, struct err *err)
{
    json_auto_t *status = NULL;
    connection_site(&m->target, &cli->conn);
    site_link_auto_t link = site_link_new(&m->target);
    int got = site_call(&link, "GET", "/v1/status", NULL, &status, err);
    if (got == 300 || got == 404 || (got == 200 && json_arr(status, "hosts") == NULL)) {
        return err_set(err, TSR_EINVAL,
                       "%.120s is not a Tessera service: name a host with --url, or its --socket",
                       cli->conn.base);
    }
    if (got == TSR_ECONNECT && cli->conn.socket != NULL) {
        return err_set(err, got, "%.120s: %.300s", cli->conn.socket,
                       connection_trouble(&cli->conn, got, NULL));
    }
    if (got != 200) {
        return got < 0 ? got : TSR_EINVAL;
    }
    int rv = migration_source(m, status, err);
    if (rv == 0) {
        find_registration(m, &link);
    }
    return rv;
}

/* --- steps ---------------------------------------------------------------------------------- */

static int note_copy(void *arg, const json_t *image)
{
    return json_set_bool(arg, json_str_or(image, "id", ""), true);
}

static int list_copies(struct worker *w, json_t *ids, struct err *err)
{
    return migration_each_origin(w->m, note_copy, ids, err);
}

static int64_t measure(struct migration *m)
{
    const struct item *largest = NULL;
    for (size_t n = 0; n < m->count; n++) {
        const struct item *i = &m->items[n];
        largest =
            migration_to_copy(i) && (largest == NULL || i->size > largest->size) ? i : largest;
    }
    if (largest == NULL) {
        return 0;
    }
    site_link_auto_t link = site_link_new(&m->source.site);
    return data_rate(&link, largest->id);
}

/* Handles images that came from this Glance and have been deleted there since. */
static void remove_deleted(struct migration *m)
{
    struct worker w = migration_worker(m);
    json_t *left = json_array(), *image;
    size_t i;
    json_array_foreach(m->deleted, i, image)
    {
        struct err err = {0};
        if (migration_remove(&w, json_str_or(image, "id", ""), &err) != 0) {
            (void)fprintf(stderr, "tessera: %s was not deleted: %s\n", json_str_or(image, "id", ""),
                          err.msg);
            (void)json_array_append(left, image);
        } else {
            m->removed++;
        }
    }
    json_decref(m->deleted);
    m->deleted = left;
    migration_worker_free(&w);
}

static int compare_item(struct worker *w, struct item *i, struct err *err)
{
    switch (i->step) {
    case STEP_NEW:
        return err_set(err, TSR_ECONFLICT, "Tessera does not have it");
    case STEP_DATA:
        return err_set(err, TSR_ECONFLICT, "Tessera does not have its data");
    default:
        return i->step != STEP_SAME || i->shared ? migration_compare(w, i, err) : 0;
    }
}

static void compare_metadefs(struct migration *m)
{
    json_t *d;
    size_t i;
    json_array_foreach(m->metadefs, i, d)
    {
        int64_t step = json_int(d, "step", STEP_SAME);
        if (json_str(d, "why") == NULL && (step == STEP_NEW || step == STEP_CHANGED)) {
            (void)json_set_str(d, "why",
                               step == STEP_NEW ? "Tessera does not have them" : "they differ");
        }
    }
}

static int check(const struct cli *cli, struct migration *m)
{
    struct err err = {0};
    migration_each(m, compare_item, false);
    compare_metadefs(m);
    if (lost_data_mark_items(m, &err) != 0) {
        return migration_say(&err);
    }
    report_end(cli, m, true);
    return report_left_out(m) > 0 || json_array_size(m->deleted) > 0 ? CLI_FAILED : CLI_OK;
}

static int compare_size(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    return x->size < y->size ? 1 : x->size > y->size ? -1 : 0;
}

static int move(const struct cli *cli, struct migration *m, const struct options *o,
                struct closing *closing)
{
    struct err err = {0};
    interrupt_say("\ntessera: interrupted. Run the same command again to continue\n");
    /* The largest first, so that none of them is left alone at the end. */
    qsort(m->items, m->count, sizeof(*m->items), compare_size);
    migration_each(m, migration_copy, true);
    if (atomic_load(&m->stopped)) {
        (void)fprintf(stderr, "tessera: %s. Run the same command again to continue\n",
                      m->stopped_by.msg);
        report_end(cli, m, false);
        return CLI_UNAVAILABLE;
    }
    /* An image may have been closed at the source while it waited for its turn or for its data. */
    closing_stop(closing);
    int rv = atomic_load(&m->sent) > 0 ? closing_pass(closing, &err) : 0;
    if (rv == 0) {
        rv = migration_metadefs(m, false, &err);
    }
    if (rv == 0) {
        rv = lost_data_mark_items(m, &err);
    }
    if (o->remove) {
        remove_deleted(m);
    }
    report_end(cli, m, false);
    bool undone = report_left_out(m) > 0 || (o->remove && json_array_size(m->deleted) > 0);
    return rv != 0 ? migration_say(&err) : undone ? CLI_FAILED : CLI_OK;
}

static int survey_and_move(const struct cli *cli, struct migration *m, const struct options *o,
                           struct closing *closing)
{
    struct err err = {0};
    if (migration_survey(m, &err) != 0 || pairs_add_owners(m, &err) != 0 ||
        migration_metadefs(m, true, &err) != 0) {
        return migration_say(&err);
    }
    if (o->check) {
        return check(cli, m);
    }
    int rv = migration_quotas(m, &err);
    if (rv != 0) {
        return migration_say(&err);
    }
    struct site_link link = site_link_new(&m->target);
    int64_t room = migration_room(m, &link), bytes = report_bytes_to_copy(m);
    site_link_free(&link);
    if (o->plan || (!cli->quiet && !cli->json)) {
        report_plan(cli, m, o->plan ? measure(m) : 0, room);
    }
    if (o->plan) {
        return CLI_OK;
    }
    if (room >= 0 && bytes > room && !o->force) {
        char need[32], have[32];
        format_bytes(bytes, need);
        format_bytes(room, have);
        (void)fprintf(stderr,
                      "tessera: %s are to be copied, and Tessera has room for %s: nothing was "
                      "copied. Zeros take no space and most images compress, so you can try anyway "
                      "with --force\n",
                      need, have);
        return CLI_REFUSED;
    }
    if (o->remove && json_array_size(m->deleted) > 0) {
        char text[160], images[COUNT_TEXT];
        (void)snprintf(text, sizeof(text), "%s that Glance does not have any more will be deleted.",
                       str_count(images, (int64_t)json_array_size(m->deleted), "image"));
        rv = cli_confirm_loss(o->yes, text);
    }
    return rv == CLI_OK ? move(cli, m, o, closing) : rv;
}

static int run(const struct cli *cli, struct migration *m, const struct options *o)
{
    struct closing closing = {
        .m = m, .every_ms = CLOSING_EVERY_MS, .list_copies = list_copies, .close = migration_close};
    struct err err = {0};
    if (pairs_prepare(m, &(struct pairs_source){0}, &err) != 0 ||
        (!m->dry_run && closing_pass(&closing, &err) != 0)) {
        return migration_say(&err);
    }
    if (!m->dry_run) {
        closing_start(&closing);
    }
    int code = survey_and_move(cli, m, o, &closing);
    closing_stop(&closing);
    report_late(m);
    return code;
}

/* --- the command ---------------------------------------------------------------------------- */

static int connect_and_run(struct cli *cli, struct migration *m, const struct options *o,
                           struct site_pins *pins)
{
    struct err err = {0};
    if (remote_open(&m->source, "Glance", "Keystone", o->from, pins, &err) != 0) {
        return migration_say(&err);
    }
    int rv = migration_connect(cli, o->from);
    if (rv != CLI_OK) {
        return rv;
    }
    return open_tessera(cli, m, &err) == 0 ? run(cli, m, o) : migration_say(&err);
}

int cmd_migrate_glance(struct cli *cli)
{
    const char *jobs = cli_option(cli, "--jobs"), *config = cli_option(cli, "--glance-config");
    struct options o = {.from = cli_option(cli, "--from"),
                        .plan = cli_flag(cli, "--plan"),
                        .check = cli_flag(cli, "--check"),
                        .remove = cli_flag(cli, "--delete"),
                        .force = cli_flag(cli, "--force"),
                        .yes = cli_flag(cli, "--yes"),
                        .jobs = JOBS};
    struct migration m = {.plan = o.plan, .dry_run = o.plan || o.check};
    struct site_pins pins = {0};
    if (!migration_take_pins(cli, &pins) || o.from == NULL || cli->argc != 0 ||
        cli_excludes(o.plan && o.check, "--plan", "--check") ||
        cli_needs(config != NULL && !o.plan, "--glance-config", "--plan") ||
        !cli_number("--jobs", jobs, 1, JOBS_MAX, &o.jobs)) {
        return CLI_USAGE;
    }
    struct err err = {0};
    json_auto_t *rules = NULL;
    if (o.plan && glance_rules_read(config, &rules, &err) != 0) {
        return migration_say(&err);
    }
    m.on_listed = cli->json || cli->quiet ? NULL : report_begin;
    m.glance_rules = rules;
    m.jobs = (unsigned)o.jobs;
    migration_init(&m);
    int rv = connect_and_run(cli, &m, &o, &pins);
    migration_free(&m);
    return rv;
}
