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
#include "cli/change.h"
#include "cli/migrate/commands.h"
#include "cli/migrate/migration.h"
#include "cli/migrate/report.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"

enum { JOBS = 4, JOBS_MAX = 32 };

static const char not_tried[] = "not tried, because the run ended early";

struct options {
    const char *from;
    bool plan, check, remove, force, yes;
    int64_t jobs;
};

struct run {
    const struct options *o;
    struct migration m;
    struct closing closing;
    bool *tried; /* for each item, while the images are copied */
};

/* --- the two sides -------------------------------------------------------------------------- */

/* The copy does not depend on the registration. */
static void find_registration(struct migration *m, struct site_link *target)
{
    json_auto_t *answer = NULL;
    struct err err = {0};
    int got = site_call(target, "GET", "/v1/keystone/registrations", NULL, &answer, &err);
    late_begin(&m->late, &m->source, got == 200 ? answer : NULL);
    if (got != 200) {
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
    m->source.site.interruptible = m->target.interruptible = true;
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
static void remove_deleted(const struct change *c, struct migration *m)
{
    struct worker w = migration_worker(m);
    json_t *left = json_array(), *image;
    size_t i;
    json_array_foreach(m->deleted, i, image)
    {
        struct err err = {0};
        const char *id = json_str_or(image, "id", "");
        if (!change_has(c, id) || interrupt_came()) {
            (void)json_array_append(left, image);
        } else if (migration_remove(&w, id, &err) != 0) {
            bool lost = err.code == TSR_EEOF || err.code == TSR_EIO || err.code == TSR_ETIMEOUT ||
                        err.code == TSR_ECANCELED;
            (void)fprintf(stderr, "tessera: %s %s deleted: %s\n", id,
                          lost ? "may or may not have been" : "was not", err.msg);
            (void)json_array_append(left, image);
        } else {
            char_auto_t *name = print_safe(json_str(image, "name"));
            (void)fprintf(change_preview(c->cli), "Image \"%s\" (%s) was deleted.\n", name, id);
            (void)fflush(stdout);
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

/* Gives a reason to the definitions that are still to be copied. */
static void leave_out_metadefs(struct migration *m, const char *if_new, const char *if_changed)
{
    json_t *d;
    size_t i;
    json_array_foreach(m->metadefs, i, d)
    {
        int64_t step = json_int(d, "step", STEP_SAME);
        if (json_str(d, "why") == NULL && (step == STEP_NEW || step == STEP_CHANGED)) {
            (void)json_set_str(d, "why", step == STEP_NEW ? if_new : if_changed);
        }
    }
}

static int check(const struct cli *cli, struct migration *m)
{
    struct err err = {0};
    migration_each(m, compare_item, false);
    leave_out_metadefs(m, "Tessera does not have them", "they differ");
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

static int copy_item(struct worker *w, struct item *i, struct err *err)
{
    struct run *r = container_of(w->m, struct run, m);
    if (interrupt_came()) {
        return 0;
    }
    r->tried[i - r->m.items] = true;
    int rv = migration_copy(w, i, err);
    return rv != 0 && interrupt_came()
               ? err_set(err, TSR_ECANCELED, "the command was interrupted, so it may be unfinished")
               : rv;
}

/* The report counts all that has no reason as done. @tried is NULL if the survey has not ended. */
static void leave_out_untried(struct migration *m, const bool *tried)
{
    for (size_t n = 0; n < m->count; n++) {
        struct item *i = &m->items[n];
        bool needless = i->step == STEP_KEPT || (i->step == STEP_SAME && !i->shared);
        if (i->why == NULL && (tried == NULL || !(tried[n] || needless))) {
            i->why = tsr_need(strdup(not_tried));
        }
    }
    leave_out_metadefs(m, not_tried, not_tried);
}

static int move(const struct change *c, struct run *r)
{
    const struct cli *cli = c->cli;
    const struct options *o = r->o;
    struct migration *m = &r->m;
    struct err err = {0};
    /* The largest first, so that none of them is left alone at the end. */
    qsort(m->items, m->count, sizeof(*m->items), compare_size);
    r->tried = tsr_need(calloc(m->count + 1, sizeof(*r->tried)));
    migration_each(m, copy_item, true);
    if (atomic_load(&m->stopped) || interrupt_came()) {
        if (!interrupt_came()) {
            (void)fprintf(stderr, "tessera: %s. Run the same command again to continue\n",
                          m->stopped_by.msg);
        }
        leave_out_untried(m, r->tried);
        report_end(cli, m, false);
        return CLI_UNAVAILABLE;
    }
    /* An image may have been closed at the source while it waited for its turn or for its data. */
    closing_stop(&r->closing);
    int rv = atomic_load(&m->sent) > 0 ? closing_pass(&r->closing, &err) : 0;
    if (rv == 0) {
        rv = migration_metadefs(m, false, &err);
    } else {
        leave_out_metadefs(m, not_tried, not_tried);
    }
    if (rv == 0) {
        rv = lost_data_mark_items(m, &err);
    }
    if (o->remove) {
        remove_deleted(c, m);
    }
    report_end(cli, m, false);
    bool undone = report_left_out(m) > 0 || (o->remove && json_array_size(m->deleted) > 0);
    return rv != 0 ? migration_say(&err) : undone ? CLI_FAILED : CLI_OK;
}

static int survey(const struct cli *cli, struct migration *m, const struct options *o, bool shows)
{
    struct err err = {0};
    if (migration_survey(m, &err) != 0 || pairs_add_owners(m, &err) != 0 ||
        migration_metadefs(m, true, &err) != 0) {
        return migration_say(&err);
    }
    if (o->check) {
        return CLI_OK;
    }
    int rv = migration_quotas(m, &err);
    if (rv != 0) {
        return migration_say(&err);
    }
    struct site_link link = site_link_new(&m->target);
    int64_t room = migration_room(m, &link), bytes = report_bytes_to_copy(m);
    site_link_free(&link);
    if (interrupt_came()) {
        return CLI_FAILED; /* the plan would blame the images */
    }
    if (o->plan || (shows && !cli->quiet && !cli->json)) {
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
    return CLI_OK;
}

/* Forgets all that a survey has found, and keeps the login at Glance. */
static void begin_again(struct migration *m)
{
    const struct migration fresh = {.source = m->source, .jobs = m->jobs};
    m->source = (struct remote){0};
    migration_free(m);
    memcpy(m, &fresh, sizeof(*m));
    migration_init(m);
}

/* Closes access and compares both sides. Its things are the images that --delete takes. If a person
 * may still say no, it stores no pairs of projects, so the survey is repeated afterwards. */
static int compare_sides(struct change *c)
{
    struct run *r = c->arg;
    struct migration *m = &r->m;
    bool acts = !r->o->plan && !r->o->check, again = c->shown != NULL;
    struct err err = {0};
    if (again) {
        closing_stop(&r->closing);
        begin_again(m);
    }
    r->closing = (struct closing){
        .m = m, .every_ms = CLOSING_EVERY_MS, .list_copies = list_copies, .close = migration_close};
    c->provisional = acts && r->o->remove && !again && change_has_person(c);
    m->dry_run = !acts || c->provisional;
    if (open_tessera(c->cli, m, &err) != 0 ||
        pairs_prepare(m, &(struct pairs_source){0}, &err) != 0 ||
        (acts && closing_pass(&r->closing, &err) != 0)) {
        return migration_say(&err);
    }
    if (acts) {
        closing_start(&r->closing);
    }
    int code = survey(c->cli, m, r->o, !again);
    for (size_t n = 0; acts && r->o->remove && n < json_array_size(m->deleted); n++) {
        json_t *image = json_array_get(m->deleted, n);
        const char *id = json_str_or(image, "id", "");
        change_add(c, id, image, json_incref(image), "image %s", id);
    }
    return code;
}

/* A signal ends the command at once while the question is open, and in runs that only look. */
static int select_deleted(struct change *c)
{
    struct run *r = c->arg;
    if (r->o->plan || r->o->check) {
        return compare_sides(c);
    }
    interrupt_say("\ntessera: interrupted. Run the same command again to continue\n");
    interrupt_hold();
    int code = compare_sides(c);
    if (interrupt_came() && c->cli->json) {
        leave_out_untried(&r->m, NULL);
        report_end(c->cli, &r->m, false);
    }
    (void)fflush(stdout);
    interrupt_release();
    return code;
}

static void ask_deletion(struct change *c)
{
    enum { NAMED_MAX = 10 };
    const struct run *r = c->arg;
    char images[COUNT_TEXT];
    size_t count = change_count(c);
    change_question(c, CHANGE_ASKS_PERSON,
                    "%s that Glance (%s) does not have any more will be deleted:",
                    str_count(images, (int64_t)count, "image"), r->o->from);
    for (size_t n = 0; n < count && n < NAMED_MAX; n++) {
        const json_t *image = json_array_get(r->m.deleted, n);
        change_question(c, CHANGE_ASKS_PERSON, "  %s (%s)", json_str_or(image, "id", ""),
                        json_str_or(image, "name", "-"));
    }
    if (count > NAMED_MAX) {
        change_question(c, CHANGE_ASKS_PERSON, "  and %zu more", count - NAMED_MAX);
    }
}

static int run(struct cli *cli, struct run *r)
{
    static const struct change_verb verb = {
        .done = "deleted", .select = select_deleted, .show = ask_deletion};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = r, .yes = r->o->yes};
    int code = change_agree(&c);
    if (code == CLI_REFUSED && c.provisional) {
        (void)fputs("Nothing was copied or deleted. Only access that Glance has closed was closed "
                    "here too.\n",
                    stderr);
    } else if (code == CLI_OK && r->o->check) {
        code = check(cli, &r->m);
    } else if (code == CLI_OK && !r->o->plan) {
        interrupt_hold();
        code = move(&c, r);
        (void)fflush(stdout);
        interrupt_release();
    }
    closing_stop(&r->closing);
    report_late(&r->m);
    return code;
}

/* --- the command ---------------------------------------------------------------------------- */

static int connect_and_run(struct cli *cli, struct run *r, struct site_pins *pins)
{
    struct err err = {0};
    if (remote_open(&r->m.source, "Glance", "Keystone", r->o->from, pins, &err) != 0) {
        return migration_say(&err);
    }
    int rv = migration_connect(cli, r->o->from);
    return rv == CLI_OK ? run(cli, r) : rv;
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
    struct run r = {.o = &o, .m.plan = o.plan};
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
    r.m.on_listed = cli->json || cli->quiet ? NULL : report_begin;
    r.m.glance_rules = rules;
    r.m.jobs = (unsigned)o.jobs;
    migration_init(&r.m);
    int rv = connect_and_run(cli, &r, &pins);
    free(r.tried);
    migration_free(&r.m);
    return rv;
}
