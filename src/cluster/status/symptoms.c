/* Trouble that is not fatal: slow disks and hosts, clocks and settings that differ, leadership that
 * moves back and forth, certificates that end, and removed hosts that still run.
 *
 * Each host puts what it knows about itself into its report. The leader adds what only it can
 * compare (symptoms_note, symptoms_duty), and passes the reports on. symptoms_warnings turns them
 * into sentences, on any host. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/fitness/judge.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/hosts.h"
#include "cluster/clock/clock.h"
#include "cluster/internal.h"
#include "cluster/placement/orders.h"
#include "cluster/probes/belonging.h"
#include "cluster/status/notices.h"
#include "cluster/status/private.h"
#include "cluster/probes/reach.h"
#include "cluster/status/symptoms.h"
#include "cluster/status/warnings.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/raft_id.h"
#include "tessera/model/warning.h"
#include "tessera/meta/settings.h"

enum {
    BEHIND_MS = 3000, /* every host should have applied what was committed this long ago */
    /* the leader must change more than FLAPPING_CHANGES times within this time */
    FLAPPING_MS = 600000,
    FLAPPING_CHANGES = 3,
    WATCH_CHANGES = 16, /* how many changes of leader are remembered */
    CERT_SOON_DAYS = 30,
    DAY_S = 86400,
};

_Static_assert((int)FLAPPING_CHANGES < (int)WATCH_CHANGES, "the ring holds the changes that count");

/* A host stopped leading. If its process has ended since, that explains the change. */
struct leader_change {
    uint64_t at_ms, host; /* 0: unknown, the first leader that this host knows */
    int64_t life;         /* of the process that led */
    bool planned;         /* that host was in maintenance, or is a witness */
};

struct symptoms {
    uint64_t term, leader_host;                  /* of the last known leader */
    bool leader_yields;                          /* as `planned`, when it was last seen to lead */
    struct leader_change changes[WATCH_CHANGES]; /* the last ones, in a ring */
    unsigned change;                             /* how many there have been */
    /* Leader: the commit index at commit_ms, and the one that all hosts should have applied. */
    uint64_t commit, commit_ms, commit_before;
};

struct symptoms *symptoms_new(void)
{
    struct symptoms *symptoms = tsr_need(calloc(1, sizeof(*symptoms)));
    return symptoms;
}

/* --- this host ------------------------------------------------------------------------------ */

static int64_t life_of(struct cluster *c, uint64_t host)
{
    return host == c->o.self ? (int64_t)c->o.life.mark : health_report(c, host)->life;
}

static bool yields_by_plan(struct cluster *c, uint64_t host)
{
    json_auto_t *record = NULL;
    if (hosts_read_one(c, host, &record) != 0) {
        return false;
    }
    struct host decoded = host_decode(record);
    return decoded.in_maintenance || decoded.role == HOST_WITNESS;
}

void symptoms_watch_leader(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    struct symptoms *w = c->status->symptoms;
    if (st->leader != 0 && st->term != w->term) {
        w->term = st->term;
        if (!st->log_full && !st->store_full) {
            /* full hosts hand over, and DISK_FULL explains that */
            w->changes[w->change++ % WATCH_CHANGES] =
                (struct leader_change){cluster_now(c), w->leader_host, life_of(c, w->leader_host),
                                       w->leader_yields || yields_by_plan(c, w->leader_host)};
        }
        w->leader_host = raft_id_host(st->leader);
    }
    if (st->leader != 0) {
        w->leader_yields = yields_by_plan(c, w->leader_host);
    }
    free(st);
}

/* A host that was stopped, killed or started again does not lead for a good reason. */
static bool is_explained(struct cluster *c, const struct leader_change *change,
                         const struct hosts *hosts)
{
    const struct host *host = hosts_by_id(hosts, change->host);
    if (host == NULL) {
        return change->host != 0; /* it was removed */
    }
    return change->planned || host->state != HOST_UP || life_of(c, change->host) != change->life;
}

static bool flapping(struct cluster *c, const struct hosts *hosts)
{
    const struct symptoms *w = c->status->symptoms;
    unsigned count = 0;
    for (unsigned i = 0; i < WATCH_CHANGES && i < w->change; i++) {
        count += cluster_now(c) - w->changes[i].at_ms < FLAPPING_MS &&
                 !is_explained(c, &w->changes[i], hosts);
    }
    return count > FLAPPING_CHANGES;
}

void symptoms_report(struct cluster *c, json_t *report)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    json_set_int(report, "raft_id", (int64_t)st->self);
    json_set_int(report, "sync_ms", (int64_t)st->sync_ms);
    clock_report(c, report);
    if (c->o.cert_expires_s > 0) {
        json_set_int(report, "cert_expires_at", c->o.cert_expires_s);
    }
    if (c->o.settings != NULL) {
        json_object_set(report, "settings", c->o.settings);
    }
    free(st);
}

/* --- the leader, of another ----------------------------------------------------------------- */

void symptoms_note(struct cluster *c, const struct host_report *before, json_t *json)
{
    /* These hold until the leader's next round. */
    static const enum verdict assessed[] = {VERDICT_BEHIND, VERDICT_UNREACHABLE, VERDICT_TWICE};
    static const enum verdict compared[] = {VERDICT_UNCONFIRMED, VERDICT_ISOLATED, VERDICT_CLOSED,
                                            VERDICT_NO_KEYSTONE};
    struct host_report report = host_report_decode(json);
    for (size_t i = 0; i < array_len(assessed); i++) {
        host_report_judge(&report, assessed[i], before->verdicts[assessed[i]]);
    }
    for (size_t i = 0; i < array_len(compared); i++) {
        if (before->verdicts[compared[i]]) {
            host_report_judge(&report, compared[i], true);
        }
    }
    int64_t skew_ms = report.wall_us > 0 ? clock_skew_ms(c, report.wall_us) : 0;
    if (skew_ms != 0) {
        json_set_int(json, "clock_skew_ms", skew_ms);
    }
}

/* Finds hosts that answer but have not applied what was committed a while ago. */
void symptoms_duty(struct cluster *c)
{
    struct symptoms *w = c->status->symptoms;
    uint64_t now = cluster_now(c);
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    if (now - w->commit_ms >= BEHIND_MS) {
        w->commit_before = now - w->commit_ms < 2 * (uint64_t)BEHIND_MS ? w->commit : 0;
        w->commit = st->commit_index;
        w->commit_ms = now;
    }
    free(st);
    for (size_t i = 0; i < health_count(c); i++) {
        struct host_seen *s = health_at(c, i);
        if (s->report.json != NULL) {
            host_report_judge(&s->report, VERDICT_BEHIND,
                              health_fresh(c, s->id) && s->report.applied < w->commit_before);
            host_report_judge(&s->report, VERDICT_TWICE, duplicate_process_twice(c, s->id));
        }
    }
}

/* --- sentences ------------------------------------------------------------------------------ */

static void warn_host(struct cluster *c, json_t *list, const struct hosts *hosts,
                      const struct host *host)
{
    const struct host_report *report = &host->report;
    const char *name = host->name;
    int64_t sync_ms = report->sync_ms;
    if (sync_ms >= SYNC_SLOW_MS) {
        warning_add(list, (struct warning){.code = WARNING_FSYNC_SLOW, .host = name},
                    "writes to the log of host %s take %lld ms", name, (long long)sync_ms);
    }
    if (report->verdicts[VERDICT_BEHIND] && report->disk_full == NULL &&
        !reach_blocked(c, hosts, host->id)) {
        warning_add(list, (struct warning){.code = WARNING_HOST_SLOW, .host = name},
                    "host %s answers, but is more than %d s behind", name, BEHIND_MS / 1000);
    }
    int64_t skew_ms = report->clock_skew_ms;
    if (skew_ms != 0) {
        warning_add(list, (struct warning){.code = WARNING_CLOCK_SKEW, .host = name},
                    "the clock of host %s is %lld.%lld s %s the others'", name,
                    llabs(skew_ms) / 1000, llabs(skew_ms) % 1000 / 100,
                    skew_ms > 0 ? "ahead of" : "behind");
    }
    if (report->verdicts[VERDICT_UNREACHABLE]) {
        warning_add(list, (struct warning){.code = WARNING_API_UNREACHABLE, .host = name},
                    "the other hosts cannot connect to the API of host %s", name);
    }
    if (report->verdicts[VERDICT_TWICE]) {
        warning_add(
            list, (struct warning){.code = WARNING_HOST_TWICE, .host = name},
            "a second process runs, or ran just now, with the identity of host %s: a copy of"
            " its data_dir was started; it is refused",
            name);
    }
    int64_t expires = report->cert_expires_at;
    int64_t days = (expires - loop_wall_us(c->o.loop) / 1000000) / DAY_S;
    if (expires > 0 && days < CERT_SOON_DAYS) {
        char text[COUNT_TEXT];
        warning_add(list,
                    (struct warning){
                        .code = WARNING_CERT_EXPIRES, .host = name, .reason = "host_certificate"},
                    "host %s: its certificate %s %s%s, and could not be renewed: its log "
                    "says why",
                    name, days < 0 ? "expired" : "expires in", str_count(text, llabs(days), "day"),
                    days < 0 ? " ago" : "");
    }
}

json_t *symptoms_differing_settings(json_t *a, json_t *b)
{
    json_auto_t *all = json_copy(a);
    json_t *names = json_array(), *value;
    const char *name;
    (void)json_object_update(all, b);
    json_object_foreach(all, name, value)
    {
        if (!json_equal(json_object_get(a, name), json_object_get(b, name))) {
            (void)json_array_append_new(names, json_string(name));
        }
    }
    return names;
}

static void warn_settings(struct cluster *c, json_t *list, const struct host *host,
                          const struct host *leader)
{
    if (leader == NULL || leader->report.settings == NULL || host->report.settings == NULL) {
        return;
    }
    json_auto_t *names =
        symptoms_differing_settings(host->report.settings, leader->report.settings);
    buf_auto_t text = {0};
    const char *first = NULL;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (!settings_is_stored(c->o.meta, name)) { /* otherwise the settings files do not matter */
            (void)buf_printf(&text, "%s%s", first != NULL ? ", " : "", name);
            first = first != NULL ? first : name;
        }
    }
    if (text.size > 0) {
        warning_add(
            list,
            (struct warning){.code = WARNING_SETTINGS_DIFFER, .host = host->name, .detail = first},
            "host %s and the leader, host %s, have different settings: %s", host->name,
            leader->name, text.data);
    }
}

static const struct host *leader_of(const struct hosts *hosts)
{
    hosts_each(host, hosts) {
        if (host->leader) {
            return host;
        }
    }
    return NULL;
}

void symptoms_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    const struct host *leader = leader_of(hosts);
    hosts_each(host, hosts) {
        if (host->state == HOST_UP) {
            warn_host(c, list, hosts, host);
            warn_settings(c, list, host, leader);
        }
    }
    reach_warnings(c, list, hosts);
    notices_warnings(c, list, hosts);
    if (flapping(c, hosts)) {
        status_warn(list, WARNING_LEADER_FLAPPING,
                    "more than %d changes of leader within %d minutes", FLAPPING_CHANGES,
                    FLAPPING_MS / 60000);
    }
    if (belonging_removed(c)) {
        status_warn(list, WARNING_HOST_REMOVED,
                    "this host was removed, or has the disk of an earlier "
                    "incarnation: run `tessera host reset` and join again");
    }
}
