/* The cluster service starts and stops here, and its timers run the work of all its parts.
 *
 * Every host reports to the leader. The host that leads also performs the duties (health, lease,
 * members, planner and others). Each duty compares the present state with the wanted one and does
 * the next step. So a lost call or a change of leader needs no special treatment.
 *
 * The service goes through these states:
 *
 *   new        the parts exist, and no timer runs
 *   started    this host reports, and renews its lease if it has one
 *   leading    it also runs the duties; it goes back to started when it loses the leadership
 *   stopping   it hands its roles to other hosts (step_down.c)
 *   closing    the timers are stopped, and it waits for the callbacks that are still to come
 *
 * Invariant: the state of all parts exists for as long as a callback may use it. Work that will
 * call back counts as pending, and the service is freed only when it is closing and nothing is
 * pending. */
#include <stdlib.h>
#include <string.h>

#include "cluster/backfill.h"
#include "cluster/caches/caches.h"
#include "cluster/calls.h"
#include "cluster/certificates/certificates.h"
#include "cluster/clock/clock.h"
#include "cluster/disks/disks.h"
#include "cluster/health.h"
#include "cluster/holdings.h"
#include "cluster/imports.h"
#include "cluster/jobs/jobs.h"
#include "cluster/lease.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/hosts.h"
#include "cluster/members/membership.h"
#include "cluster/members/pair.h"
#include "cluster/members/parts.h"
#include "cluster/members/rejoin.h"
#include "cluster/moves.h"
#include "cluster/orphans/orphans.h"
#include "cluster/events.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/placement/client_load.h"
#include "cluster/placement/guard.h"
#include "cluster/placement/orders.h"
#include "cluster/placement/parts.h"
#include "cluster/placement/planner.h"
#include "cluster/placement/survey.h"
#include "cluster/probes/parts.h"
#include "cluster/purger.h"
#include "cluster/report.h"
#include "cluster/settings/settings.h"
#include "cluster/skipping.h"
#include "cluster/state.h"
#include "cluster/fitness/census.h"
#include "cluster/fitness/verdicts.h"
#include "cluster/probes/data_path.h"
#include "cluster/status/history.h"
#include "cluster/status/image_room.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/parts.h"
#include "cluster/probes/reach.h"
#include "cluster/status/service_watch.h"
#include "cluster/status/symptoms.h"
#include "cluster/upload_sessions.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

/* How often the leader compares the reports of the hosts. Its rounds may be shorter than that. */
enum { ASSESS_EVERY_MS = 200 };

struct lifecycle {
    struct cluster *c;
    struct timer report_timer, lease_timer, duty_timer;
    struct meta_watch records; /* of the hosts and the settings */
    bool started;
    uint64_t minute_ms; /* when the leader last did what it does once a minute */
    void (*close_cb)(void *arg);
    void *close_arg;
};

static void open_parts(struct cluster *c)
{
    c->clock = clock_new(&c->o);
    c->purger = purger_new();
    c->state = state_new();
    c->reports = reports_new();
    c->leading = leading_new();
    c->lease = lease_new();
    c->moves = moves_new();
    c->verdicts = verdicts_new();
    c->skipping = skipping_new();
    c->events = events_new();
    c->imports = imports_new();
    c->upload_sessions = upload_sessions_new();
    c->backfill = backfill_new();
    c->rotation = rotation_new();
    c->orphan_orders = orphan_orders_new();
    c->settings = settings_in_use_new();
    c->noted_jobs = noted_jobs_new();
    c->health = health_new();
    c->holdings = holdings_new(c->o.loop);
    c->volume_warnings = volume_warnings_new();
    c->caches = caches_new();
    c->members = members_parts_new();
    c->placement = placement_parts_new(c);
    c->probes = probes_parts_new();
    c->status = status_parts_new();
}

static void free_parts(struct cluster *c)
{
    free(c->clock);
    free(c->purger);
    tsr_assert(c->closing && c->pending == 0);
    events_forget(c);
    free(c->state);
    reports_free(c->reports);
    free(c->leading);
    free(c->lease);
    free(c->moves);
    free(c->verdicts);
    free(c->skipping);
    free(c->events);
    free(c->imports);
    free(c->upload_sessions);
    free(c->backfill);
    free(c->rotation);
    free(c->orphan_orders);
    free(c->settings);
    free(c->noted_jobs);
    free(c->pair);
    health_free(c->health);
    holdings_free(c->holdings);
    volume_warnings_free(c->volume_warnings);
    caches_free(c->caches);
    members_parts_free(c->members);
    placement_parts_free(c->placement);
    probes_parts_free(c->probes);
    status_parts_free(c->status);
}

uint64_t cluster_now(struct cluster *c)
{
    return loop_now_ms(c->o.loop);
}

void cluster_unpend(struct cluster *c)
{
    tsr_assert(c->pending > 0);
    c->pending--;
    if (c->closing && c->pending == 0) {
        void (*cb)(void *) = c->lifecycle->close_cb;
        void *arg = c->lifecycle->close_arg;
        json_decref(c->o.settings);
        free_parts(c);
        free(c->lifecycle);
        free(c);
        cb(arg);
    }
}

/* --- timers --------------------------------------------------------------------------------- */

static void on_report_timer(struct timer *t)
{
    struct cluster *c = container_of(t, struct lifecycle, report_timer)->c;
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) == 0) {
        hosts_forget(c, hosts);
    }
    clock_tick(c);
    state_publish(c);
    symptoms_watch_leader(c);
    reach_probe(c);
    data_path_probe(c);
    duplicate_process_watch(c);
    report_send(c);
    upload_sessions_end_own(c);
    if (c->stopping) { /* an import may still begin while the last requests finish */
        (void)imports_record_stop(c);
    }
    backfill_tick(c);
    orphans_tick(c);
    history_tick(c);
    image_room_tick(c);
    client_load_tick(c);
    service_watch_tick(c);
    caches_tick(c);
    timer_start(&c->lifecycle->report_timer, REPORT_EVERY_MS);
}

static void on_lease_timer(struct timer *t)
{
    struct cluster *c = container_of(t, struct lifecycle, lease_timer)->c;
    lease_renew(c);
    timer_start(&c->lifecycle->lease_timer, LEASE_RENEW_MS);
}

/* One round of the leader's duties. While the planner walks over the images, the rounds follow each
 * other quickly. The duties that compare all reports with each other then skip most rounds. */
static void on_duty_timer(struct timer *t)
{
    struct cluster *c = container_of(t, struct lifecycle, duty_timer)->c;
    state_publish(c);
    if (!c->leader) {
        return;
    }
    bool compares = cluster_now(c) / ASSESS_EVERY_MS != leading_last_round_ms(c) / ASSESS_EVERY_MS;
    leading_round(c);
    report_pull(c);
    health_duty(c);
    if (compares) {
        clock_tick(c);
        symptoms_duty(c);
        reach_duty(c);
        verdicts_duty(c);
        skipping_duty(c);
    }
    moves_duty(c);
    lease_duty(c);
    members_duty(c);
    rejoin_duty(c);
    metadata_space_duty(c);
    planner_duty(c);
    imports_duty(c);
    purger_duty(c);
    rotation_duty(c);
    events_duty(c);
    uint64_t now = cluster_now(c);
    bool minute_due = c->lifecycle->minute_ms == 0 || now - c->lifecycle->minute_ms >= 60000;
    if (minute_due && c->o.leader_minute != NULL && clock_is_compared(c)) {
        c->lifecycle->minute_ms = now;
        c->o.leader_minute(c->o.arg);
        caches_sweep(c);
    }
    timer_start(&c->lifecycle->duty_timer, planner_is_walking(c) ? 20 : LEADING_ROUND_MS);
}

/* When the records of hosts change, this host uses them at once for uploads, and not only after the
 * next report. */
static void on_records(struct meta_watch *watch, unsigned kinds)
{
    struct cluster *c = watch->arg;
    if ((kinds & META_HOSTS) != 0) {
        report_send(c);
        state_publish(c);
        symptoms_watch_leader(c); /* a maintenance may be over before the next report is due */
    }
    if ((kinds & META_SETTINGS) != 0) {
        settings_follow(c);
    }
}

void cluster_kick_minute(struct cluster *c)
{
    c->lifecycle->minute_ms = 0;
}

void cluster_kick(struct cluster *c)
{
    if (c->leader) {
        timer_start(&c->lifecycle->duty_timer, 1);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

int cluster_new(const struct cluster_options *options, struct cluster **out)
{
    struct cluster *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return TSR_ENOMEM;
    }
    c->o = *options;
    c->pair = pair_new(c);
    if (c->pair == NULL) {
        free(c);
        return TSR_ENOMEM;
    }
    open_parts(c);
    c->lifecycle = tsr_need(calloc(1, sizeof(*c->lifecycle)));
    c->lifecycle->c = c;
    timer_init(&c->lifecycle->report_timer, c->o.loop, on_report_timer);
    timer_init(&c->lifecycle->lease_timer, c->o.loop, on_lease_timer);
    timer_init(&c->lifecycle->duty_timer, c->o.loop, on_duty_timer);
    calls_serve(c);
    /* moves.c decides, because it knows which disks have room */
    consensus_keep_lead(c->o.consensus);
    *out = c;
    return 0;
}

void cluster_reconfigure(struct cluster *c, const struct cluster_options *options)
{
    c->o.suspect_ms = options->suspect_ms;
    c->o.down_ms = options->down_ms;
    c->o.stale = options->stale;
    c->o.repair_after_ms = options->repair_after_ms;
    c->o.replicas = options->replicas;
    c->o.write_replicas = options->write_replicas;
    c->o.strict_write_replicas = options->strict_write_replicas;
    c->o.join_token_life_us = options->join_token_life_us;
    c->o.stage_life_ms = options->stage_life_ms;
    c->o.ceph_pool = options->ceph_pool;
    json_decref(c->o.settings);
    c->o.settings = options->settings;
    static const uint8_t unchanged[sizeof(c->o.ca_fingerprint)];
    if (memcmp(options->ca_fingerprint, unchanged, sizeof(unchanged)) != 0) {
        memcpy(c->o.ca_fingerprint, options->ca_fingerprint, sizeof(c->o.ca_fingerprint));
    }
    planner_want(c);
}

void cluster_certificate(struct cluster *c, int64_t expires_s, const uint8_t ca_fingerprint[32])
{
    c->o.cert_expires_s = expires_s;
    memcpy(c->o.ca_fingerprint, ca_fingerprint, sizeof(c->o.ca_fingerprint));
}

void cluster_start(struct cluster *c)
{
    c->lifecycle->started = true;
    c->started_ms = cluster_now(c);
    if (consensus_applied(c->o.consensus) > 0) { /* the host has been started before */
        cluster_parted(c);
    } else {
        c->o.contact_age_ms = 0; /* there is no data that could be old */
    }
    c->lifecycle->records = (struct meta_watch){.loop = c->o.loop, .cb = on_records, .arg = c};
    meta_watch_add(c->o.meta, &c->lifecycle->records);
    clock_tick(c);
    settings_follow(c);
    census_start(c);
    timer_start(&c->lifecycle->report_timer, 1);
    timer_start(&c->lifecycle->lease_timer, 1);
    pair_start(c);
    survivor_start(c);
}

void cluster_on_leader(struct cluster *c, uint64_t term)
{
    if (c->closing) { /* no timer may start any more */
        return;
    }
    log_info("cluster", "leading term=%llu", (unsigned long long)term);
    state_publish(c);
    symptoms_watch_leader(c); /* before the reports go, which say what process led until now */
    c->leader = true;
    c->leader_term = term;
    leading_begin(c);
    lease_on_leader(c);
    c->lifecycle->minute_ms = 0;
    moves_on_leader(c);
    health_forget_all(c);
    planner_want(c);
    timer_start(&c->lifecycle->duty_timer, 1);
    timer_start(&c->lifecycle->report_timer, 1);
}

void cluster_on_lost(struct cluster *c)
{
    log_info("cluster", "no longer leading");
    c->leader = false;
    imports_forget(c);
    planner_end(c);
    guards_end(c);
    events_forget(c);
    timer_stop(&c->lifecycle->duty_timer);
    state_publish(c);
    symptoms_watch_leader(c);
}

void cluster_close(struct cluster *c, void (*cb)(void *arg), void *arg)
{
    timer_stop(&c->lifecycle->report_timer);
    timer_stop(&c->lifecycle->lease_timer);
    timer_stop(&c->lifecycle->duty_timer);
    pair_close(c);
    survivor_close(c);
    if (c->lifecycle->started) {
        meta_watch_remove(c->o.meta, &c->lifecycle->records);
    }
    c->closing = true;
    c->leader = false;
    imports_forget(c);
    planner_end(c);
    guards_end(c);
    census_end(c);
    c->lifecycle->close_cb = cb;
    c->lifecycle->close_arg = arg;
    cluster_pend(c);
    events_flush(c);
    cluster_unpend(c);
}
