/* tessera ceph sync: makes the pool what the cluster's images say. It surveys both, hands the work
 * to its workers, and surveys again, until nothing is left or for ever. */
#include <signal.h>
#include <string.h>

#include "agents/ceph/workers.h"
#include "cli/ceph/access.h"
#include "cli/ceph/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/run_report.h"
#include "tessera/sys/clock.h"

enum {
    LOOK_MS = 2000,         /* between two questions to the daemon */
    LIST_MS = 10000,        /* between two listings while nothing changes */
    AUDIT_MS = 60000,       /* between two audits, at least */
    AUDIT_REST_FACTOR = 50, /* audits of a large pool take at most a fiftieth of the time */
    VERIFY_MS = 10000,      /* work begins only this long after the FSID was seen */
    LAPSE_MS = 10000, /* jobs go on this long on a host that may have lost the admin endpoint */
    REST_FACTOR = 4,  /* surveys of a large library take at most a fifth of the time */
    REPORT_MIN_MS = 2000,
    REPORT_MAX_MS = 30000,
    REPORT_EVERY_MS = 120000,
    RECOUNT_MS = 5000, /* for each call after a signal, which a silent host must not hold up */
    STRAYS_LOGGED = 20,
};

struct sync {
    struct cli *cli;
    struct ceph_rbd rbd;
    struct ceph_survey survey;
    struct ceph_workers *workers;
    char pool[UUID_TEXT + 1 + CEPH_NAME];
    struct err trouble; /* why no work can begin; code 0: it can */
    bool outdated;      /* a job has ended since the survey */
    bool had_turn, interrupted;
    bool taking_over;   /* the admin endpoint is on its way to this host */
    uint64_t lapsed_ms; /* since when it is not this host's turn; 0: it is */
    uint64_t next_look_ms, next_audit_ms, listed_ms, verified_ms, reported_ms;
    json_t *reported, *strays_told;
    json_t *facts; /* of the last survey that was finished */
};

/* TSR_ENOTLEADER: it is not this host's turn. TSR_EUNAVAILABLE: the daemon does not answer. */
static bool is_about_ceph(int code)
{
    return code != 0 && code != TSR_ENOTLEADER && code != TSR_EUNAVAILABLE && code != TSR_ECANCELED;
}

/* --- looking -------------------------------------------------------------------------------- */

static int check_turn(struct sync *s, struct err *err)
{
    int rv = ceph_catalog_ask(&s->cli->conn, &s->survey.catalog, err);
    const json_t *service = s->survey.catalog.service;
    const char *pool = json_str(service, "pool");
    s->taking_over = false;
    if (rv != 0) {
        return rv;
    }
    if (pool == NULL) {
        return err_set(err, TSR_ENOTLEADER, "this host does not have the setting ceph_pool");
    }
    if (json_bool(service, "drill", true)) {
        return err_set(err, TSR_ENOTLEADER, "this cluster is a drill, and leaves the pool alone");
    }
    s->taking_over = !json_bool(service, "holder", false) && json_bool(service, "chosen", false);
    if (s->taking_over) {
        return err_set(err, TSR_EUNAVAILABLE, "this host is still taking over the admin endpoint");
    }
    if (!json_bool(service, "holder", false)) {
        return err_set(
            err, TSR_ENOTLEADER,
            "only the host that holds the admin endpoint works on the pool, and that is %s",
            json_str_or(service, "chosen_host", "not this one"));
    }
    s->had_turn = true;
    if (strcmp(pool, s->pool) == 0) {
        return 0;
    }
    ceph_workers_cancel(s->workers);
    s->verified_ms = s->listed_ms = s->next_audit_ms = 0;
    rv = ceph_rbd_choose(&s->rbd, pool, err);
    (void)str_copy(s->pool, sizeof(s->pool), rv == 0 ? pool : "");
    return rv;
}

static int verify(struct sync *s, struct err *err)
{
    int rv = ceph_rbd_verify(&s->rbd, err);
    s->verified_ms = rv == 0 ? clock_now_ms() : 0;
    return rv;
}

static int look(struct sync *s, struct err *err)
{
    int rv = check_turn(s, err);
    if (rv == 0 && (s->verified_ms == 0 || s->trouble.code != 0)) {
        rv = verify(s, err);
    }
    if (rv != 0) {
        return rv;
    }
    struct ceph_load o = ceph_workers_load(s->workers, &s->survey);
    if (s->trouble.code == 0 && !s->outdated && !s->survey.unsure && o.claimed == 0 &&
        ceph_catalog_is_current(&s->survey.catalog) && clock_now_ms() - s->listed_ms < LIST_MS) {
        return 0;
    }
    s->outdated = false;
    s->listed_ms = clock_now_ms();
    bool audits = s->survey.audit = s->listed_ms >= s->next_audit_ms;
    rv = ceph_survey_take(&s->survey, &s->cli->conn, &s->rbd, err);
    if (audits && !s->survey.audit) {
        uint64_t rest_ms = (clock_now_ms() - s->listed_ms) * AUDIT_REST_FACTOR;
        s->next_audit_ms = clock_now_ms() + (rest_ms > AUDIT_MS && rv == 0 ? rest_ms : AUDIT_MS);
    }
    if (rv == 0) {
        ceph_workers_plan(s->workers, &s->survey);
        json_decref(s->facts);
        s->facts = json_incref(s->survey.facts);
    }
    return rv;
}

/* A trouble that lasts is printed once. */
static void note_trouble(struct sync *s, int rv, const struct err *err)
{
    bool is_new = rv != s->trouble.code && rv != TSR_ECANCELED && !interrupt_came();
    if (is_new && rv != 0 && (rv != TSR_ENOTLEADER || !s->cli->quiet)) {
        (void)fprintf(stderr, "tessera: %s\n", err->msg);
    } else if (is_new && rv == 0 && !s->cli->quiet) {
        (void)fprintf(stderr, "tessera: this host now works on the pool %s\n", s->pool);
    }
    s->trouble = *err;
    s->trouble.code = rv;
    if (rv == 0 || is_about_ceph(rv)) {
        s->lapsed_ms = 0;
    } else if (s->lapsed_ms == 0) {
        s->lapsed_ms = clock_now_ms();
    } else if (clock_now_ms() - s->lapsed_ms >= LAPSE_MS) {
        ceph_workers_cancel(s->workers);
    }
}

/* --- telling -------------------------------------------------------------------------------- */

static void tell_strays(struct sync *s, size_t most)
{
    json_t *strays = s->survey.strays;
    if (s->trouble.code != 0 || s->survey.unsure || json_equal(strays, s->strays_told)) {
        return;
    }
    for (size_t i = 0; i < json_array_size(strays) && i < most; i++) {
        char_auto_t *name = print_safe(json_string_value(json_array_get(strays, i)));
        (void)fprintf(stderr, "tessera: warning: this cluster does not manage %s/%s\n", s->rbd.pool,
                      name);
    }
    if (json_array_size(strays) > most) {
        (void)fprintf(stderr, "tessera: warning: nor does it manage %zu more RBD images there\n",
                      json_array_size(strays) - most);
    }
    json_decref(s->strays_told);
    s->strays_told = json_incref(strays);
}

/* These raise no warning here, because the entries do that themselves (cluster/status/ceph.c). */
static void count_catalog(const struct ceph_catalog *catalog, struct run_report *run)
{
    struct unprotected counts[CEPH_REMOVING + 1] = {
        [CEPH_WAITING] = {.reason = "waiting", .why = "they wait for their copies in the pool"},
        [CEPH_POSTED] = {.reason = "posted",
                         .why = "they are snapshots that only the pool has so far"},
        [CEPH_MISSING] = {.reason = "missing",
                          .why = "they are snapshots that the pool no longer has"},
        [CEPH_FAILED] = {.reason = "failed",
                         .why =
                             "their copies have failed, and the warning CEPH_COPY_FAILED says why"},
        [CEPH_UNSUITABLE] = {.reason = "unsuitable",
                             .why = "only active raw images that are not compressed are copied"},
    };
    const char *id;
    json_t *image;
    json_object_foreach(catalog->images, id, image)
    {
        struct ceph_case c = {
            .image = image, .entry = json_object_get(catalog->entries, id), .pool = run->subject};
        enum ceph_state state = ceph_plan_state(&c);
        if (state != CEPH_UNSUITABLE || json_int(image, "size", 0) > 0) {
            counts[state == CEPH_WRITING ? CEPH_WAITING : state].images++;
        }
    }
    for (size_t i = 0; i < array_len(counts); i++) {
        if (counts[i].reason != NULL) {
            counts[i].expected = true;
            run_report_count(run, counts[i]);
        }
    }
}

/* There are no surveys while Ceph is down, but new images still arrive. */
static void count_unprotected(struct sync *s, struct run_report *run)
{
    struct ceph_catalog fresh = {0};
    if (ceph_catalog_is_current(&s->survey.catalog)) {
        count_catalog(&s->survey.catalog, run);
    } else if (ceph_catalog_read(&s->cli->conn, &fresh, NULL) == 0) {
        count_catalog(&fresh, run);
    }
    ceph_catalog_free(&fresh);
}

static void report(struct sync *s, bool last)
{
    struct run_report run = {
        .kind = "ceph", .subject = s->pool, .one_line = true, .every_ms = REPORT_EVERY_MS};
    int code = s->trouble.code;
    uint64_t age_ms = clock_now_ms() - s->reported_ms;
    if (s->pool[0] == '\0' || (code != 0 && !is_about_ceph(code)) || interrupt_came()) {
        return;
    }
    json_auto_t *now = tsr_need(json_pack("[i,O?]", code, s->survey.facts));
    bool differs = !json_equal(now, s->reported) && (code != 0 || !s->survey.unsure);
    if (age_ms < REPORT_MAX_MS && (!differs || (age_ms < REPORT_MIN_MS && !last))) {
        return;
    }
    count_unprotected(s, &run);
    run_report_end(&s->cli->conn, &run, code != 0 ? s->trouble.msg : NULL,
                   json_incref(s->survey.facts));
    json_decref(s->reported);
    s->reported = json_incref(now);
    s->reported_ms = clock_now_ms();
}

/* It has no counts if the pool was never seen. */
static void print_facts(const struct sync *s)
{
    json_auto_t *all = tsr_need(s->facts != NULL ? json_deep_copy(s->facts) : json_object());
    (void)json_set_str(all, "pool", s->pool);
    print_json(all);
    (void)fflush(stdout);
}

/* The exit code of a single pass. An error that an entry has from earlier counts too. */
static int conclude(struct sync *s, const struct ceph_load *o)
{
    const json_t *facts = s->survey.facts;
    size_t failed = o->failed + (size_t)json_int(facts, "failed", 0);
    if (s->cli->json) {
        print_facts(s);
    } else if (!s->cli->quiet) {
        (void)printf(
            "%lld ready, %lld waiting, %lld posted, %lld failed, %lld unsuitable, %lld "
            "being removed\n",
            (long long)json_int(facts, "ready", 0), (long long)json_int(facts, "waiting", 0),
            (long long)json_int(facts, "posted", 0), (long long)json_int(facts, "failed", 0),
            (long long)json_int(facts, "unsuitable", 0), (long long)json_int(facts, "removing", 0));
    }
    if (o->claimed > 0) {
        (void)fputs("tessera: another command on this host still works on the pool\n", stderr);
    } else if (failed > o->failed) {
        (void)fputs("tessera: `tessera ceph list` shows what has failed, and why\n", stderr);
    }
    return failed > 0 || o->claimed > 0 ? CLI_FAILED : CLI_OK;
}

/* --- the loop ------------------------------------------------------------------------------- */

static void start_work(struct sync *s)
{
    struct err err = {0};
    if (s->trouble.code != 0 || ceph_workers_load(s->workers, &s->survey).due == 0) {
        return;
    }
    if (clock_now_ms() - s->verified_ms >= VERIFY_MS) {
        note_trouble(s, verify(s, &err), &err);
    }
    if (s->trouble.code == 0 && ceph_workers_start(s->workers, &s->survey, &s->rbd)) {
        s->outdated = true;
    }
}

/* Looks if it is time, or if the work has run out, and begins what can begin. */
static struct ceph_load advance(struct sync *s)
{
    struct ceph_load o = ceph_workers_load(s->workers, &s->survey);
    uint64_t began_ms = clock_now_ms();
    bool idle = o.running == 0 && o.due == 0 && (s->outdated || s->survey.unsure);
    if (began_ms >= s->next_look_ms || (idle && s->trouble.code == 0)) {
        struct err err = {0};
        int rv = look(s, &err);
        uint64_t rest_ms = rv == 0 ? (clock_now_ms() - began_ms) * REST_FACTOR : LIST_MS / 2;
        rest_ms = rest_ms < REPORT_MAX_MS ? rest_ms : REPORT_MAX_MS;
        s->next_look_ms =
            clock_now_ms() +
            (rest_ms > LOOK_MS && rv != TSR_ENOTLEADER && !s->taking_over ? rest_ms : LOOK_MS);
        note_trouble(s, rv, &err);
    }
    start_work(s);
    return ceph_workers_load(s->workers, &s->survey);
}

static void await_news(struct sync *s, const struct ceph_load *o)
{
    enum { NAP_MS = 500 };
    bool more = s->trouble.code == 0 && o->running == 0 && (s->outdated || s->survey.unsure);
    if (ceph_workers_wait(s->workers, more ? 0 : NAP_MS)) {
        s->outdated = true;
    }
}

static int watch(struct sync *s)
{
    while (!interrupt_came()) {
        struct ceph_load o = advance(s);
        tell_strays(s, STRAYS_LOGGED);
        report(s, false);
        await_news(s, &o);
    }
    s->interrupted = true;
    return CLI_OK;
}

/* A host whose turn it is not has nothing to do, unless that was asked for or has begun. */
static int code_of_trouble(const struct sync *s)
{
    if (s->trouble.code == TSR_ENOTLEADER && !s->had_turn) {
        return s->survey.adopt ? CLI_REFUSED : CLI_OK;
    }
    return s->trouble.code == TSR_EUNAVAILABLE ? CLI_UNAVAILABLE : CLI_FAILED;
}

static int pass(struct sync *s)
{
    uint64_t busy_ms = clock_now_ms();
    while (!interrupt_came()) {
        struct ceph_load o = advance(s);
        if (interrupt_came()) {
            break;
        }
        if (s->taking_over && clock_now_ms() - busy_ms < s->rbd.timeout_ms) {
            await_news(s, &o);
            continue;
        }
        if (s->trouble.code != 0) {
            report(s, true);
            return code_of_trouble(s);
        }
        if (o.running + o.due + o.pausing > 0 || s->outdated || s->survey.unsure) {
            busy_ms = clock_now_ms();
        } else if (o.claimed == 0 || clock_now_ms() - busy_ms >= s->rbd.timeout_ms) {
            tell_strays(s, SIZE_MAX);
            report(s, true);
            return conclude(s, &o);
        }
        report(s, false);
        await_news(s, &o);
    }
    s->interrupted = true;
    return CLI_FAILED;
}

/* Call it when the workers have ended, so that the counts include all that they have finished. */
static void tell_interruption(struct sync *s, bool for_ever)
{
    if (s->cli->json) {
        s->cli->conn.look = NULL;
        s->cli->conn.timeout_ms = RECOUNT_MS;
        if (s->facts != NULL && ceph_survey_recount(&s->survey, &s->cli->conn) == 0) {
            json_decref(s->facts);
            s->facts = json_incref(s->survey.facts);
        }
        print_facts(s);
    }
    if (!for_ever) {
        (void)fputs("tessera: interrupted, so the pool may lack copies. The next run continues\n",
                    stderr);
    }
}

int cmd_ceph_sync(struct cli *cli)
{
    struct sync s = {.cli = cli, .survey.adopt = cli_flag(cli, "--adopt")};
    bool for_ever = cli_flag(cli, "--watch");
    if (!ceph_access_options(cli, &s.rbd) || cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = for_ever ? cli_connect(cli) : ceph_access_catalog(cli, &s.survey.catalog);
    if (rv == CLI_OK && cli->conn.socket == NULL) {
        (void)fputs("tessera: this command works only over the local socket of a host\n", stderr);
        rv = CLI_REFUSED;
    }
    if (rv == CLI_OK) {
        (void)signal(SIGPIPE, SIG_IGN); /* rbd may end while it gets data */
        interrupt_catch();
        cli->conn.look = s.rbd.stop = interrupt_stops;
        s.workers = ceph_workers_new(&cli->conn, for_ever);
        rv = for_ever ? watch(&s) : pass(&s);
        ceph_workers_free(s.workers);
    }
    if (s.interrupted) {
        tell_interruption(&s, for_ever);
    }
    ceph_survey_free(&s.survey);
    json_decref(s.facts);
    json_decref(s.reported);
    json_decref(s.strays_told);
    return rv;
}
