/* Operators want to know whether clients are served, and the log should say when that changed, even
 * if nobody asked for a status at the time. This file gathers the facts for service.c, keeps its
 * last answers, and logs each change. A start or a stop of this host is not logged as an outage. */
#include "cluster/status/service_watch.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/probes/belonging.h"
#include "cluster/state.h"
#include "cluster/status/evidence.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/private.h"
#include "cluster/probes/roll_call.h"
#include "cluster/status/status.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/consensus/timing.h"
#include "tessera/model/warning_codes.h"

enum {
    UPDATE_EVERY_MS = 2000,
    STALLED_MS = 8000,     /* a change that has waited so long is about to be refused */
    WRITE_REPLICAS = 2,    /* the setting's default, if the options do not have it */
    ROOM_PLENTY = 1 << 30, /* there is enough room while images of this size can be uploaded */
};

struct service_watch {
    struct service now;
    enum quorum quorum;
    bool had_quorum;
    uint64_t updated_ms, called_ms;
    uint64_t committed, waits_since_ms; /* since when an entry waits behind that index, or 0 */
    /* what the log said last */
    enum service_level logged[SERVICE_ACTIONS];
    bool logged_no_quorum;
};

struct service_watch *service_watch_new(void)
{
    struct service_watch *watch = tsr_need(calloc(1, sizeof(*watch)));
    watch->quorum = QUORUM_AWAITED;
    for (size_t i = 0; i < SERVICE_ACTIONS; i++) {
        watch->now.answers[i] =
            (struct service_answer){SERVICE_NO, quorum_describe(QUORUM_AWAITED)};
        watch->logged[i] = SERVICE_YES;
    }
    return watch;
}

/* --- the facts ------------------------------------------------------------------------------ */

struct upload_room service_watch_room(struct cluster *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(c->o.load, hosts);
    size_t wanted = c->o.write_replicas != 0 ? c->o.write_replicas : WRITE_REPLICAS;
    bool strict = c->o.strict_write_replicas;
    int64_t total = 0;
    struct upload_room room = {.needed = placement_needed(hosts, count, wanted, strict)};
    room.bytes = placement_room(hosts, count, room.needed, &total);
    for (size_t i = 0; i < count; i++) {
        room.with_more +=
            placement_receives(&hosts[i]) && placement_has_room(&hosts[i], room.bytes + 1);
    }
    if (room.needed == 0 || (strict && room.needed < wanted)) {
        room.state = ROOM_FEW_HOSTS;
    } else if (room.bytes == 0) {
        room.state = ROOM_NONE;
    } else if (room.bytes > 0 && room.bytes < ROOM_PLENTY && room.bytes < total / 10) {
        room.state = ROOM_LITTLE;
    }
    return room;
}

/* Those with a `reason` are about something that clients do not wait for. */
static unsigned count_warnings(const json_t *warnings, const char *code)
{
    unsigned count = 0;
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *warning = json_array_get(warnings, i);
        count += strcmp(json_str_or(warning, "code", ""), code) == 0 &&
                 json_str(warning, "reason") == NULL;
    }
    return count;
}

/* The others record a host as down that they cannot reach, but it still serves its own clients. */
static uint64_t image_hosts_up(struct cluster *c, const struct tolerance *t)
{
    return t->image_hosts & (t->up | (c->stopping ? 0 : tolerance_host(t, c->o.self)));
}

/* Without a quorum nobody records that a host is down, and the ports of one that hangs still
 * accept. So its replicas count only while it answers this host. A host that answers at its data
 * port may be a source although its API is blocked, but nothing shows that its disks work. */
static void read_images(struct cluster *c, const struct live_tolerance *live,
                        struct service_facts *facts)
{
    struct tolerance t = live->t;
    uint64_t possible = 0;
    t.serving |= health_cannot(c, c->o.self).serve ? 0 : image_hosts_up(c, &t) & ~t.up;
    for (size_t i = 0; i < t.count && facts->quorum == QUORUM_LOST; i++) {
        if (roll_call_missed(c, t.hosts[i].id)) {
            t.serving &= ~host_set_of(i);
        } else if (roll_call_answered(c, t.hosts[i].id) &&
                   fitness_allows(DUTY_SOURCE, t.hosts[i].flaws)) {
            possible |= host_set_of(i) & ~t.serving;
        }
    }
    facts->images_unknown = !live->counted && (t.serving & ~t.hiding) != t.image_hosts;
    for (size_t i = 0; i < t.group_count; i++) {
        uint64_t holders = t.groups[i].whole & t.serving;
        facts->images += t.groups[i].count;
        bool lacks_host = (tolerance_lacks(&t, &t.groups[i]) & LACK_HOST) != 0;
        bool hidden = facts->quorum != QUORUM_HELD && holders != 0 && (holders & ~t.hiding) == 0;
        if (lacks_host && (t.groups[i].whole & possible) == 0) {
            facts->images_unavailable += t.groups[i].count;
            facts->images_incomplete = facts->images_incomplete || t.groups[i].whole == 0;
        } else if (lacks_host || hidden) {
            facts->images_unknown = true; /* nobody can record what was on a failed disk */
        } else if (holders != 0 && (holders & ~t.denied) == 0) {
            facts->images_denied = true;
        }
    }
}

/* A voter that stores nothing still answers the leader, so the quorum holds. Its report would give
 * the cause, but a firewall may keep that away. Then only the log shows that changes wait. */
static bool commits_stall(struct cluster *c)
{
    struct service_watch *watch = c->status->service_watch;
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    uint64_t committed = st->applied_index + st->behind, now = cluster_now(c);
    bool follows_log = st->ready && !st->log_full && !st->store_full && !st->installing;
    if (!follows_log || committed >= st->last_index) {
        watch->waits_since_ms = 0;
    } else if (watch->waits_since_ms == 0 || committed != watch->committed) {
        watch->waits_since_ms = now;
    }
    watch->committed = committed;
    free(st);
    return watch->waits_since_ms != 0 && now - watch->waits_since_ms >= STALLED_MS;
}

static struct service_facts read_facts(struct cluster *c, enum quorum quorum,
                                       const struct live_tolerance *live, const struct hosts *hosts,
                                       const json_t *warnings)
{
    const struct tolerance *t = &live->t;
    struct upload_room room = service_watch_room(c);
    struct cluster_health health;
    cluster_health(c, &health);
    struct service_facts facts = {
        .quorum = quorum,
        .stale = cluster_stale_access(&health, &c->o.stale),
        .keystone = c->o.stale.keystone,
        .address = endpoint_address(c),
        .uninformed = health.uninformed,
        .superseded = health.superseded,
        .removed = belonging_removed(c),
        .room = room.state,
        .skips_host = tolerance_flawed(t, FLAW_SKIPPED) != 0,
        .commits_stall = commits_stall(c),
        .metadata_full = metadata_space_refuses(c),
        .metadata_awaited = t->count == 0,
        .hosts = host_set_size(image_hosts_up(c, t)),
        .hosts_unreachable = count_warnings(warnings, WARNING_API_UNREACHABLE),
        .catalog_host_down = count_warnings(warnings, WARNING_CATALOG_HOST_DOWN) > 0,
        .data_lost = count_warnings(warnings, WARNING_DATA_LOST) > 0,
    };
    if (facts.address == ADDRESS_NONE) {
        facts.full_host_in_use = (image_hosts_up(c, t) & ~t->writable) != 0;
    } else if (facts.address == ADDRESS_HELD) {
        facts.full_host_in_use = health_cannot(c, c->o.self).commit;
    }
    read_images(c, live, &facts);
    evidence_read(c, hosts, t, warnings, room.needed, &facts);
    return facts;
}

/* --- the log -------------------------------------------------------------------------------- */

static void log_quorum(struct service_watch *watch)
{
    bool lost = watch->quorum != QUORUM_HELD;
    if (lost && !watch->logged_no_quorum) {
        log_warn("cluster", "%s, so changes are refused: `tessera status` says what to do",
                 quorum_describe(watch->quorum));
    } else if (!lost && watch->logged_no_quorum) {
        log_info("cluster", "this host has a quorum again");
    }
    watch->logged_no_quorum = lost;
}

static void log_answer(struct service_watch *watch, enum service_action action)
{
    const struct service_answer *answer = &watch->now.answers[action];
    const char *name = service_action_name(action);
    if (answer->level == watch->logged[action]) {
        return;
    }
    watch->logged[action] = answer->level;
    if (answer->level == SERVICE_YES) {
        log_info("service", "%s=yes: %s", name, answer->reason);
    } else {
        log_warn("service", "%s=%s: %s", name, service_level_name(answer->level), answer->reason);
    }
}

struct service service_watch_update(struct cluster *c, enum quorum quorum,
                                    const struct live_tolerance *live, const struct hosts *hosts,
                                    const json_t *warnings)
{
    struct service_watch *watch = c->status->service_watch;
    struct service_facts facts = read_facts(c, quorum, live, hosts, warnings);
    watch->now = service_assess(&facts);
    watch->quorum = quorum;
    watch->updated_ms = cluster_now(c);
    watch->had_quorum = watch->had_quorum || quorum == QUORUM_HELD;
    bool starts = !watch->had_quorum && watch->updated_ms - c->started_ms <
                                            timing_ms(TIMING_FIRST_QUORUM, c->o.election_ms);
    if (starts || c->stopping) { /* a start or a stop is no outage */
        return watch->now;
    }
    log_quorum(watch);
    for (enum service_action action = 0; action < SERVICE_ACTIONS; action++) {
        log_answer(watch, action);
    }
    return watch->now;
}

void service_watch_tick(struct cluster *c)
{
    struct service_watch *watch = c->status->service_watch;
    uint64_t now = cluster_now(c);
    bool turned = state_ready(c) != (watch->quorum == QUORUM_HELD);
    if (turned || now - watch->updated_ms >= UPDATE_EVERY_MS) {
        json_decref(status_warnings(c));
    }
    if (watch->quorum == QUORUM_LOST && !c->stopping && now - watch->called_ms >= UPDATE_EVERY_MS) {
        watch->called_ms = now;
        roll_call_without_quorum(c);
    }
}

void service_watch_op(struct cluster_op *op)
{
    op_done(op, 0, service_render(&op->c->status->service_watch->now), NULL);
}
