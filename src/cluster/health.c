/* Which hosts are up. A host that has died cannot say so, and uploads must not wait for it. So the
 * leader keeps a table with the last report of each host (report.c), and judges each host by how
 * long it has been silent. The other hosts keep a copy of the reports, for their status.
 *
 * For the leader, a host is in one of these states:
 *
 *   fresh     it has reported within suspect_ms
 *   awaited   it has not, but this leader has been listening for less time than that
 *   suspect   it has been silent for longer, and gets no new data
 *   down      silent for down_ms: the log records that
 *   gone      down, and silent for 20 s or known to have ended: its uploads and imports are ended
 *   lost      silent for repair_after_ms: other hosts make new replicas of its images
 *
 * One report makes it fresh again, and the leader then records it as up. Silence counts only while
 * this host runs and leads (leading.h). A leader that is itself cut off records nobody as down, and
 * leaves that to its successor (moves.c).
 *
 * A host whose links keep flapping gets single reports through, but no data, and uploads would wait
 * for it in vain. So if it falls silent again just after its return, both silences count as one,
 * and it is up only when it has reported steadily for suspect_ms. The reports of an overloaded host
 * have such gaps too. But its kernel accepts every connection, so this rule needs a failed one.
 *
 * Invariant: the table has at most one entry for each host, and each entry has a slot of its own,
 * under which other parts keep their notes about that host (host_notes.h). */
#include <stdlib.h>
#include <string.h>

#include "cluster/fitness/judge.h"
#include "cluster/health.h"
#include "cluster/health_private.h"
#include "cluster/members/addresses.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/lease.h"
#include "cluster/moves.h"
#include "cluster/placement/planner.h"
#include "cluster/probes/reach.h"
#include "cluster/upload_sessions.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/hosts.h"
#include "tessera/consensus/contact.h"

static void clear(struct health *health)
{
    for (size_t i = 0; i < health->count; i++) {
        json_decref(health->seen[i].report.json);
    }
    health->count = 0;
}

struct health *health_new(void)
{
    struct health *health = tsr_need(calloc(1, sizeof(*health)));
    return health;
}

void health_free(struct health *health)
{
    clear(health);
    free(health);
}

static unsigned free_slot(const struct health *health)
{
    bool taken[CLUSTER_HOSTS_MAX] = {false};
    for (size_t i = 0; i < health->count; i++) {
        tsr_assert(!taken[health->seen[i].slot]);
        taken[health->seen[i].slot] = true;
    }
    tsr_assert(health->count < CLUSTER_HOSTS_MAX); /* so the search ends */
    unsigned slot = 0;
    while (taken[slot]) {
        slot++;
    }
    return slot;
}

struct host_seen *health_seen(struct cluster *c, uint64_t id)
{
    struct health *health = c->health;
    for (size_t i = 0; i < health->count; i++) {
        if (health->seen[i].id == id) {
            return &health->seen[i];
        }
    }
    if (id == 0 || health->count == CLUSTER_HOSTS_MAX) {
        return NULL;
    }
    unsigned slot = free_slot(health);
    struct host_seen *s = &health->seen[health->count++];
    *s = (struct host_seen){
        .id = id, .slot = slot, .serial = ++health->last_serial, .first_ms = cluster_now(c)};
    return s;
}

size_t health_count(struct cluster *c)
{
    return c->health->count;
}

struct host_seen *health_at(struct cluster *c, size_t index)
{
    tsr_assert(index < c->health->count);
    return &c->health->seen[index];
}

void health_forget(struct cluster *c, uint64_t id)
{
    struct health *health = c->health;
    for (size_t i = health->count; i-- > 0;) {
        if (health->seen[i].id == id) {
            json_decref(health->seen[i].report.json);
            health->seen[i] = health->seen[--health->count];
        }
    }
}

void health_forget_all(struct cluster *c)
{
    clear(c->health);
}

enum {
    GONE_MS = 20000, /* a host that was only stalled is back sooner, and its clients have waited */
    OUTAGE_MS = 60000,      /* a longer silence is no flap */
    LINK_FAILED_MS = 10000, /* a few probes in a row may happen to find a flapping link up */
};

static void count_returns(struct cluster *c, struct host_seen *s)
{
    uint64_t now = cluster_now(c), silence_ms = leading_silence_ms(c, s);
    if (silence_ms >= c->o.suspect_ms) {
        s->returns = silence_ms < OUTAGE_MS ? s->returns + 1 : 1;
        s->unsteady_ms = s->returns == 1 ? now - silence_ms : s->unsteady_ms;
    } else if (now - s->back_ms >= c->o.suspect_ms) {
        s->returns = 0;
    }
}

bool health_flaps(struct cluster *c, uint64_t id)
{
    const struct host_seen *s = health_seen(c, id);
    if (s == NULL || id == c->o.self) {
        return false;
    }
    unsigned silences = s->returns + (leading_silence_ms(c, s) >= c->o.suspect_ms);
    return silences >= 2 && leading_since(c, s->unsteady_ms) > c->o.down_ms &&
           reach_failed_within(c, id, LINK_FAILED_MS);
}

void health_heard(struct cluster *c, struct host_seen *s)
{
    uint64_t now = cluster_now(c);
    uint64_t heard_before_ms = s->report_ms != 0 ? s->report_ms : s->first_ms;
    if (now - heard_before_ms >= c->o.suspect_ms) {
        s->back_ms = now;
    }
    count_returns(c, s);
    s->report_ms = now;
    if (!s->report.cannot.commit) {
        s->unable_ms = 0;
    } else if (s->unable_ms == 0) {
        s->unable_ms = now;
    }
}

void health_note_own(struct cluster *c, struct host_work cannot)
{
    c->health->cannot = cannot;
}

struct host_work health_cannot(struct cluster *c, uint64_t id)
{
    return id == c->o.self ? c->health->cannot : health_report(c, id)->cannot;
}

void health_discount_pause(struct cluster *c)
{
    uint64_t now = cluster_now(c);
    for (size_t i = 0; i < c->health->count; i++) {
        struct host_seen *s = &c->health->seen[i];
        s->first_ms = now - leading_silence_ms(c, s);
        if (s->rejoined_ms != 0) {
            s->rejoined_ms = now - leading_since(c, s->rejoined_ms);
        }
    }
}

bool health_fresh(struct cluster *c, uint64_t id)
{
    if (id == c->o.self) {
        return true;
    }
    struct host_seen *s = health_seen(c, id);
    return s != NULL && s->report_ms != 0 && cluster_now(c) - s->report_ms < c->o.suspect_ms;
}

bool health_gone(struct cluster *c, const struct host *host)
{
    if (host->state == HOST_LEFT) {
        return true;
    }
    const struct host_seen *s = health_seen(c, host->id);
    if (s == NULL || host->id == c->o.self) {
        return false;
    }
    if (s->unable_ms != 0 && s->report_ms - s->unable_ms > c->o.down_ms) {
        return true;
    }
    uint64_t silence_ms = leading_silence_ms(c, s);
    return host->state != HOST_UP && silence_ms > c->o.down_ms &&
           (silence_ms > GONE_MS || consensus_has_ended(c->o.consensus, host->id));
}

bool health_stops(struct cluster *c, uint64_t id)
{
    return id == c->o.self ? c->stopping : health_report(c, id)->stopping;
}

/* A leader that is new, or was paused, has no recent reports. Until they must have come, the record
 * counts. Otherwise an upload in these moments would see no host to store on but this one. */
static bool not_heard_yet(struct cluster *c, const struct host_seen *s)
{
    return s != NULL && !health_fresh(c, s->id) && leading_silence_ms(c, s) < c->o.suspect_ms;
}

bool health_awaited(struct cluster *c, uint64_t id)
{
    return id != c->o.self && not_heard_yet(c, health_seen(c, id));
}

bool health_has_stalled_host(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return false;
    }
    hosts_each(host, hosts) {
        const struct host_seen *s = health_seen(c, host->id);
        if (host->role == HOST_IMAGE && host->state == HOST_UP && s != NULL &&
            !health_fresh(c, s->id) && leading_silence_ms(c, s) < LEASE_PATIENCE_MS) {
            return true;
        }
    }
    return false;
}

/* The record of a host says what was true a while ago. The leader has the host's reports at first
 * hand, so it corrects @p: a host that has just fallen silent or is stopping gets no new data,
 * although it is still recorded as up. */
static void use_report(struct cluster *c, struct placement_host *p)
{
    const struct host_seen *s = health_seen(c, p->id);
    const struct host_report *report = health_report(c, p->id);
    bool silent = s != NULL && !p->up && p->id != c->o.self &&
                  leading_silence_ms(c, s) > c->o.repair_after_ms;
    /* A failed disk gets as much time to come back as a host. */
    p->lost = silent || report->disk_bad_ms > (int64_t)c->o.repair_after_ms;
    p->up = p->up && (health_fresh(c, p->id) || not_heard_yet(c, s)) && !report->stopping;
    p->available_bytes = report->available_bytes;
    p->total_bytes = report->total_bytes;
}

size_t health_places(struct cluster *c, const struct hosts *hosts,
                     struct placement_host out[CLUSTER_HOSTS_MAX])
{
    size_t n = 0;
    hosts_each(h, hosts) {
        if (n == CLUSTER_HOSTS_MAX) {
            break;
        }
        struct placement_host *p = &out[n++];
        memset(p, 0, sizeof(*p));
        p->id = h->id;
        (void)str_copy(p->zone, sizeof(p->zone), h->zone);
        p->image_role = h->role == HOST_IMAGE;
        p->weight = h->weight;
        p->available_bytes = p->total_bytes = -1;
        p->up = h->state == HOST_UP;
        judge_host(c, h, p);
        if (c->leader) {
            use_report(c, p);
        }
    }
    return n;
}

size_t health_hosts(struct cluster *c, struct placement_host out[CLUSTER_HOSTS_MAX])
{
    hosts_auto_t *hosts = NULL;
    return hosts_read(c, &hosts) == 0 ? health_places(c, hosts, out) : 0;
}

/* The record changes only when the command has been applied, and several rounds of duties may pass
 * before that. So the command is repeated at most once a second. */
static void set_state(struct cluster *c, struct host_seen *s, const struct host *host,
                      const char *state)
{
    uint64_t now = cluster_now(c);
    if (s->state_sent_ms != 0 && now - s->state_sent_ms < 1000) {
        return; /* the last command is still on its way */
    }
    s->state_sent_ms = now;
    log_info("cluster", "host %s is %s", host->name, state);
    cluster_submit_verdict(
        c, json_pack("{s:s,s:I,s:s}", "op", "host.state", "id", (json_int_t)s->id, "state", state),
        NULL, NULL);
    planner_want(c);
}

/* A host that joins again is recorded as up, but must restart before it can report. Its silence
 * from before is no new failure, so it has down_ms from then on. It gets no data until it reports.
 */
static bool has_just_rejoined(struct cluster *c, struct host_seen *s, const struct host *host)
{
    if (s->raft_id != 0 && s->raft_id != host->raft_id) {
        s->rejoined_ms = cluster_now(c);
    }
    s->raft_id = host->raft_id;
    return s->rejoined_ms != 0 && leading_since(c, s->rejoined_ms) <= c->o.down_ms;
}

/* Records the host as up or down if its reports say something else than its record. */
static void assess(struct cluster *c, const struct host *host)
{
    uint64_t id = host->id;
    struct host_seen *s = host->state != HOST_LEFT ? health_seen(c, id) : NULL;
    if (s == NULL) {
        return;
    }
    bool rejoined = has_just_rejoined(c, s, host);
    bool silent = id != c->o.self && !rejoined && leading_silence_ms(c, s) > c->o.down_ms;
    bool up = host->state == HOST_UP;
    bool leaves = pair_host_leaves(c, id), flaps = health_flaps(c, id);
    if (up && (leaves || ((silent || flaps) && !moves_is_cut_off(c)))) {
        set_state(c, s, host, "down");
    } else if (!up && !leaves && health_fresh(c, id) && !flaps) {
        set_state(c, s, host, "up");
    }
    if (health_fresh(c, id)) {
        addresses_update(c, s, host);
    }
}

void health_duty(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return;
    }
    json_auto_t *gone = json_array();
    hosts_each_record(host, hosts) {
        assess(c, host);
        if (health_gone(c, host)) {
            json_array_append_new(gone, json_integer((json_int_t)host->id));
        }
    }
    if (json_array_size(gone) > 0) {
        upload_sessions_hosts_gone(c, gone);
    }
}
