/* tessera mirror: makes this cluster follow the images of another one. A run closes access
 * first (closing.h), then copies all other metadata, and last the data. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agents/batch/batch.h"
#include "agents/copy/migrate/closing.h"
#include "agents/copy/mirror/chunks.h"
#include "agents/copy/mirror/mirror.h"
#include "cli/migrate/migration.h"
#include "cli/mirror/commands.h"
#include "cli/mirror/report.h"
#include "cli/mirror/take_back.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/run_report.h"
#include "tessera/model/duration.h"
#include "tessera/model/installed.h"

enum { JOBS = 4, RATE_MIN = 16 * 1024 };
static const int64_t delay_ms = INT64_C(7) * 24 * 3600 * 1000;

/* --- a run ---------------------------------------------------------------------------------- */

/* A cluster that was restored from the source's backup has its id, but another generation. */
static int meet(struct mirror *mi, struct worker *w, struct err *err)
{
    char url[SITE_URL];
    int rv;
    if ((rv = mirror_history(&w->target, &mi->own, &mi->own_history, err)) != 0 ||
        (rv = mirror_history(&w->source, &mi->source, &mi->m.history, err)) != 0) {
        return rv;
    }
    (void)str_copy(mi->from, sizeof(mi->from),
                   redact_url(mi->m.source.site.servers[0].url, url, sizeof(url)));
    if (strcmp(mi->own.cluster, mi->source.cluster) == 0 &&
        strcmp(mi->own.generation, mi->source.generation) == 0) {
        mi->no_source = true;
        return err_set(err, TSR_EINVAL,
                       "the source at %.120s is this cluster itself: name the other one's URL as "
                       "image_endpoint_override",
                       mi->from);
    }
    if (mi->source.drill) {
        return err_set(err, TSR_EINVAL, "the source at %.120s is the drill of a restore", mi->from);
    }
    (void)snprintf(mi->header, sizeof(mi->header), "X-Tessera-Mirror: %s", mi->source.cluster);
    mi->m.target.header = mi->header;
    migration_confine(&mi->m, mi->own_history);
    return 0;
}

struct copies {
    const struct mirror *mi;
    json_t *ids;
};

static void note_copy(void *arg, const json_t *mark)
{
    const struct copies *c = arg;
    if (mirror_here(c->mi, mark) == HERE_COPY) {
        json_set_bool(c->ids, json_str_or(mark, "id", ""), true);
    }
}

static int list_copies(struct worker *w, json_t *ids, struct err *err)
{
    return mirror_each_mark(&w->target, note_copy, &(struct copies){mirror_of(w), ids}, err);
}

/* The survey only reads and pairs the projects. Access is closed even if that fails. */
static int survey_and_close(struct mirror *mi, struct closing *closing, struct err *err)
{
    json_auto_t *closed = json_object();
    struct err why = {0};
    int rv = mirror_survey(mi, err);
    mi->closed = closed;
    int closing_rv = rv == TSR_ECONNECT || rv == TSR_ETIMEOUT ? 0 : closing_pass(closing, &why);
    mi->closed = NULL;
    for (size_t n = 0; n < mi->m.count; n++) {
        mi->outcomes[n].updated = json_bool(closed, mi->m.items[n].id, false);
    }
    if (rv == 0 && closing_rv != 0) {
        *err = why;
        return closing_rv;
    }
    return rv;
}

/* A run by hand lacks the timer's options, and must neither copy more nor delete sooner than the
 * timer. With --adopt, way_back.c applies the tags, because a failback must also fetch the images
 * that have none of them. */
static void recall_options(struct mirror *mi)
{
    const json_t *remembered = mirror_remembered(mi->own_history, mi->source.cluster);
    int64_t remembered_ms = json_int(remembered, "delay_ms", 0);
    if (!mi->delay_given && remembered_ms > mi->delay_ms) {
        mi->delay_ms = remembered_ms;
    }
    json_t *tags = json_arr(remembered, "tags");
    if (mi->adopt || json_array_size(mi->tags) > 0 || json_array_size(tags) == 0) {
        return;
    }
    if (json_array_extend(mi->tags, tags) != 0) {
        tsr_out_of_memory();
    }
    mirror_report_recalled_tags(mi);
}

static int remember(const struct mirror *mi, struct site_link *here, struct err *err)
{
    const char *event = mi->way_back == WAY_BACK_FIRST_SITE ? "way_back" : "run";
    json_t *more = json_object();
    json_set_int(more, "seen_at", json_int(mi->m.history, "now", 0));
    if (mi->scheduled) {
        json_object_set(more, "tags", mi->tags);
        json_set_int(more, "delay_ms", mi->delay_ms);
    } else if (!mi->adopt && json_array_size(mi->tags) == 0 &&
               json_arr(mirror_remembered(mi->own_history, mi->source.cluster), "tags") == NULL) {
        /* No option is stored, but the way back must know that this site follows all images. */
        json_object_set(more, "tags", mi->tags);
    }
    return mirror_tell(here, mi->source.cluster, event, more, NULL, err);
}

/* A signal ends the command at once while the question of --adopt is open. */
static int confirm(struct mirror *mi, struct worker *w, struct err *err)
{
    if (interrupt_came()) {
        return err_set(err, TSR_ECANCELED, "interrupted");
    }
    interrupt_release();
    int rv = take_back_confirm(mi, w, err);
    interrupt_hold();
    return rv;
}

static int prepare(struct mirror *mi, struct closing *closing, struct err *err)
{
    struct worker w = migration_worker(&mi->m);
    int rv = meet(mi, &w, err);
    if (rv == 0 && !mi->scheduled) {
        recall_options(mi);
    }
    if (rv == 0) {
        rv = survey_and_close(mi, closing, err);
    }
    if (rv == 0 && mi->promote && mi->way_back != WAY_BACK_FIRST_SITE) {
        mi->no_source = true;
        rv = err_set(err, TSR_EINVAL,
                     "--promote ends the way back at the first site, but the source has promoted "
                     "no images of this cluster in a failover");
    }
    if (rv == 0) {
        rv = confirm(mi, &w, err);
    }
    if (rv == 0 && !mi->m.dry_run) {
        rv = remember(mi, &w.target, err);
    }
    migration_worker_free(&w);
    return rv;
}

static int end_way_back(struct mirror *mi, struct err *err)
{
    site_link_auto_t here = site_link_new(&mi->own_images);
    json_auto_t *marks = json_array(), *staying = json_array(), *result = NULL;
    int rv = mirror_find_promotable(&here, mi->source.cluster, marks, staying, err);
    if (rv != 0) {
        return rv;
    }
    rv = mirror_promote(&here, marks, &result, err);
    mi->promoted = json_incref(json_arr(result, "promoted"));
    if (rv != 0 || (rv = mirror_close_reopened(mi, &here, err)) != 0 ||
        (rv = mirror_end_way_back(&here, mi->source.cluster, err)) != 0) {
        mi->promoted_in_part = true;
        return rv;
    }
    mi->ended = json_array_size(staying) == 0;
    return 0;
}

/* The versions that have waited for each other now get what is left to change. */
static void settle_versions(struct mirror *mi)
{
    struct worker w = migration_worker(&mi->m);
    mi->data_copied = true;
    for (size_t n = 0; n < mi->m.count && !atomic_load(&mi->m.stopped); n++) {
        struct item *i = &mi->m.items[n];
        struct err err = {0};
        bool waited = mi->outcomes[n].hold != HOLD_NONE && mi->outcomes[n].action == ACTION_ALIGN;
        if (!waited || i->why != NULL) {
            continue;
        }
        i->step = STEP_CHANGED;
        if (mirror_follow(&w, i, &err) != 0) {
            i->why = strdup(err.msg);
        }
    }
    migration_worker_free(&w);
}

static int follow(struct mirror *mi, struct closing *closing, struct err *err)
{
    if (!mi->m.dry_run) {
        closing_start(closing);
    }
    migration_each(&mi->m, mirror_follow, false);
    int rv = atomic_load(&mi->m.stopped) ? 0 : mirror_transfer(mi, err);
    closing_stop(closing);
    if (rv == 0) {
        settle_versions(mi);
        mirror_settle_rivals(mi);
        mirror_tell_departed(mi);
        rv = mirror_find_reopened(mi, err);
    }
    if (rv == 0 && mi->promote && !atomic_load(&mi->m.stopped)) {
        rv = mirror_find_unserved(mi, err);
    }
    bool promotes = rv == 0 && mi->promote && !mi->m.dry_run && mirror_is_complete(mi);
    return promotes ? end_way_back(mi, err) : rv;
}

/* Prints what the run has done, also if a signal has come, which then ends the command. */
static void conclude(const struct cli *cli, const struct mirror *mi, json_t **facts_out)
{
    json_auto_t *result = mirror_summary(mi, facts_out);
    mirror_report_result(cli, mi, result);
    (void)fflush(stdout);
    interrupt_release();
}

/* Returns the exit code. If that is not CLI_OK, @err says why. */
static int run(struct cli *cli, struct mirror *mi, struct closing *closing, json_t **facts_out,
               struct err *err)
{
    struct migration *m = &mi->m;
    char images[COUNT_TEXT];
    connection_site(&m->target, &cli->conn);
    connection_site(&mi->own_images, &cli->conn);
    mi->own_images.name = m->target.name = "this cluster";
    m->target.needs_quorum = m->source.site.needs_quorum = true;
    m->source.site.stall_ms = CHUNKS_STALL_MS;
    m->source.site.interruptible = m->target.interruptible = mi->own_images.interruptible = true;
    interrupt_say("\ntessera: interrupted. The next run continues\n");
    interrupt_hold();
    if (prepare(mi, closing, err) != 0) {
        if (interrupt_came() && cli->json) {
            conclude(cli, mi, facts_out);
        }
        interrupt_release();
        if (mi->declined) {
            return err->code == TSR_ECANCELED ? CLI_REFUSED : CLI_USAGE;
        }
        return migration_say(err);
    }
    if (json_array_size(mi->tags) > 0 && m->count == 0) {
        (void)fputs("tessera: warning: no image of the source has a tag that --tag names\n",
                    stderr);
    }
    if (mi->adopt && mi->followed > 0) {
        (void)fprintf(stderr,
                      "tessera: warning: the source still mirrors %s from this cluster, which "
                      "--adopt leaves out. "
                      "To go back to the source, first run `tessera mirror promote --all` there\n",
                      str_count(images, mi->followed, "promoted image"));
    }
    mirror_report_scope(cli, mi);
    int rv = follow(mi, closing, err);
    conclude(cli, mi, facts_out);
    if (rv != 0) {
        return migration_say(err);
    }
    if (atomic_load(&m->stopped)) {
        (void)err_set(err, TSR_EUNAVAILABLE, "%s", m->stopped_by.msg);
        return migration_say(err);
    }
    int64_t left_out = json_int(*facts_out, "left_out", 0);
    (void)err_set(err, TSR_ECONFLICT, "the output of the run names %s that it could not mirror",
                  str_count(images, left_out, "image"));
    if (left_out > 0 && mi->promote && !m->dry_run) {
        (void)fputs(
            "tessera: nothing was promoted. Settle the images that are named, and repeat this\n",
            stderr);
    }
    return left_out > 0 ? CLI_FAILED : CLI_OK;
}

/* --- the command ---------------------------------------------------------------------------- */

static bool refuse(const char *text)
{
    (void)fprintf(stderr, "tessera: %s\n", text);
    return false;
}

static bool take_options(struct cli *cli, struct mirror *mi)
{
    const char *jobs = cli_option(cli, "--jobs"), *rate = cli_option(cli, "--rate");
    const char *delay = cli_option(cli, "--delete-after"), *tag;
    int64_t count = JOBS;
    mi->adopt = cli_flag(cli, "--adopt");
    mi->promote = cli_flag(cli, "--promote");
    mi->yes = cli_flag(cli, "--yes");
    mi->delay_given = delay != NULL;
    mi->m.dry_run = cli_flag(cli, "--dry-run");
    mi->spool = cli_option(cli, "--spool");
    while ((tag = cli_option(cli, "--tag")) != NULL) {
        if (json_array_size(mi->tags) == MIRROR_TAGS || tag[0] == '\0' ||
            json_array_append_new(mi->tags, json_string(tag)) != 0) {
            return refuse("--tag needs a tag, and can be given up to 32 times");
        }
    }
    if (mi->promote && !mi->adopt) {
        return refuse("--promote ends the way back, which needs --adopt");
    }
    if (!cli_number("--jobs", jobs, 1, CHUNKS_WORKERS_MAX, &count)) {
        return false;
    }
    mi->m.jobs = (unsigned)count;
    mi->images_at_once = jobs != NULL ? mi->m.jobs : BATCH_IMAGES;
    if (rate != NULL && (str_to_size(rate, &mi->rate) != 0 || mi->rate < RATE_MIN)) {
        return refuse("--rate needs the bytes for each second, such as 10MiB, and at least 16KiB");
    }
    /* Somebody who types 7 does not mean milliseconds. */
    if (delay != NULL &&
        (delay[strspn(delay, "0123456789")] == '\0' || duration_parse(delay, &mi->delay_ms) != 0)) {
        return refuse("--delete-after needs a duration with its unit, such as 7d or 0s");
    }
    return true;
}

static bool choose_spool(struct mirror *mi, char *memory, size_t room)
{
    const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    if (mi->spool != NULL) {
        return true;
    }
    mi->spool = memory;
    if (cache != NULL && cache[0] == '/') {
        (void)snprintf(memory, room, "%s/tessera-mirror", cache);
    } else if (home != NULL && home[0] == '/') {
        (void)snprintf(memory, room, "%s/.cache/tessera-mirror", home);
    } else {
        return refuse("HOME is not set: name a directory with --spool");
    }
    return true;
}

/* The timer's unit names its file in the environment. The same command must work by hand. */
static void use_unit_config(const char *cloud)
{
    static const char variable[] = "OS_CLIENT_CONFIG_FILE";
    struct err ignored = {0};
    if (clouds_getenv(variable) != NULL || strcmp(cloud, clouds_variables) == 0) {
        return;
    }
    json_auto_t *found = clouds_find(cloud, &ignored);
    if (found == NULL && ignored.code == TSR_ENOENT &&
        access(installed_path(INSTALLED_MIRROR_CLOUDS), F_OK) == 0) {
        (void)setenv(variable, installed_path(INSTALLED_MIRROR_CLOUDS), 1);
    }
}

/* Otherwise the status would show a mirror that has ended. */
static void forget_runs(struct cli *cli, const char *subject)
{
    json_auto_t *status = NULL;
    json_t *line;
    size_t i;
    (void)connection_try(&cli->conn, "GET", "/v1/status", NULL, &status);
    json_array_foreach(json_arr(status, "runs"), i, line)
    {
        char path[128];
        if (strcmp(json_str_or(line, "kind", ""), "mirror") == 0 &&
            strcmp(json_str_or(line, "subject", ""), subject) == 0) {
            (void)snprintf(path, sizeof(path), "/v1/runs/%.64s", json_str_or(line, "id", ""));
            (void)cli_call(cli, "DELETE", path, NULL, NULL);
        }
    }
}

/* A source that does not answer is a failed run, which this cluster must hear of. A slip at the
 * keyboard is none, because no good run would ever end its warning. */
static int connect_and_run(struct cli *cli, struct mirror *mi, struct run_report *report,
                           const struct site_pins *pins)
{
    struct err err = {0};
    json_t *facts = NULL;
    struct closing closing = {.m = &mi->m,
                              .every_ms = CLOSING_EVERY_MS,
                              .list_copies = list_copies,
                              .close = mirror_close,
                              .follows_deletions = true};
    if (report->every_ms > 0 && report->every_ms < closing.every_ms) {
        closing.every_ms = report->every_ms;
    }
    use_unit_config(report->subject);
    bool opened = remote_open(&mi->m.source, "the source", "the source's identity service",
                              report->subject, pins, &err) == 0;
    mi->no_source = mi->m.source.cloud == NULL;
    int code = opened ? CLI_OK : migration_say(&err);
    int rv = migration_connect(cli, report->subject);
    if (rv != CLI_OK) {
        return rv;
    }
    if (!mi->m.dry_run) {
        run_report_begin(&cli->conn, report);
    }
    if (opened) {
        code = run(cli, mi, &closing, &facts, &err);
    }
    if (mi->ended) {
        forget_runs(cli, report->subject);
    }
    if (mi->m.dry_run || mi->ended || mi->declined || (mi->no_source && report->every_ms == 0)) {
        json_decref(facts);
        return code;
    }
    if (facts != NULL && !atomic_load(&mi->m.stopped)) {
        mirror_count_unprotected(mi, report);
    }
    run_report_end(&cli->conn, report, code == CLI_OK ? NULL : err.msg, facts);
    return code;
}

int cmd_mirror(struct cli *cli)
{
    json_auto_t *tags = json_array();
    struct mirror mi = {.tags = tags, .delay_ms = delay_ms, .names = TURNS_INIT};
    struct run_report report = {
        .kind = "mirror", .subject = cli_option(cli, "--from"), .own_line = true};
    struct site_pins pins = {0};
    char spool[4096];
    if (!take_options(cli, &mi) || !migration_take_pins(cli, &pins) ||
        !cli_take_interval(cli, &report) || report.subject == NULL || cli->argc != 0 ||
        !choose_spool(&mi, spool, sizeof(spool))) {
        return CLI_USAGE;
    }
    mi.scheduled = report.every_ms > 0;
    migration_init(&mi.m);
    int rv = connect_and_run(cli, &mi, &report, &pins);
    for (size_t n = 0; n < mi.m.count; n++) {
        json_decref(mi.outcomes[n].strangers);
        json_decref(mi.outcomes[n].dropped);
    }
    migration_free(&mi.m);
    json_decref(mi.own_history);
    json_decref(mi.promoted);
    json_decref(mi.name_notes);
    json_decref(mi.reopened);
    free(mi.outcomes);
    return rv;
}
