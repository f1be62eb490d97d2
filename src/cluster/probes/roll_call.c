#include "cluster/probes/roll_call.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/refusal.h"
#include "cluster/send.h"
#include "cluster/probes/hearing.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum { PING_MS = 1000, LISTEN_MS = 10, ANSWER_COUNTS_MS = 5000 };

struct host_roll_call {
    struct cluster_op *op;
    void (*then)(struct cluster_op *op);
    uint64_t began_ms;
    size_t open;
    struct timer timer;
    struct roll_ping {
        struct host_roll_call *call;
        uint64_t host;
    } pings[CLUSTER_HOSTS_MAX];
};

struct roll_calls {
    struct host_notes missed_ms;   /* when each host last missed a roll call; 0: it answered */
    struct host_notes answered_ms; /* when each host last answered one without a quorum */
    uint64_t listened_ms; /* the last roll call wanted answers to heartbeats from then on */
};

static uint64_t *missed_ms(struct cluster *c, const struct host_seen *host)
{
    return host_note(&c->probes->roll_calls->missed_ms, host);
}

struct roll_calls *roll_calls_new(void)
{
    struct roll_calls *calls = tsr_need(calloc(1, sizeof(*calls)));
    return calls;
}

static void settle(struct host_roll_call *call)
{
    tsr_assert(call->open > 0);
    if (--call->open > 0) {
        return;
    }
    if (call->op->c->leader && !call->op->c->closing) {
        call->then(call->op);
    } else {
        refusal_lead_lost(call->op);
    }
    free(call);
}

static void pinged(struct cluster *c, void *arg, int status, json_t *result)
{
    struct roll_ping *ping = arg;
    struct host_seen *seen = health_seen(c, ping->host);
    (void)result;
    if (seen != NULL) {
        *missed_ms(c, seen) = status != 0 ? ping->call->began_ms : 0;
    }
    settle(ping->call);
}

/* With a long election_ms, heartbeats may be rarer than a roll call can wait. */
static uint64_t listens_from_ms(const struct host_roll_call *call)
{
    uint64_t election_ms = call->op->c->o.election_ms;
    uint64_t earlier_ms = election_ms > PING_MS ? election_ms - PING_MS : 0;
    return call->began_ms > earlier_ms ? call->began_ms - earlier_ms : 0;
}

static bool awaits_heartbeat(const struct host_roll_call *call)
{
    struct cluster *c = call->op->c;
    for (size_t i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        uint64_t host = call->pings[i].host;
        if (host != 0 && !hearing_confirmed(c, host, listens_from_ms(call)) &&
            !roll_call_missed(c, host) && !health_report(c, host)->verdicts[VERDICT_DEAF]) {
            return true;
        }
    }
    return false;
}

static bool awaits_api(const struct host_roll_call *call)
{
    for (size_t i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        if (call->pings[i].host != 0 && reach_retry_runs(call->op->c, call->pings[i].host)) {
            return true;
        }
    }
    return false;
}

static void listen_for_heartbeats(struct timer *timer)
{
    struct host_roll_call *call = container_of(timer, struct host_roll_call, timer);
    struct cluster *c = call->op->c;
    if (cluster_now(c) - call->began_ms < PING_MS && (awaits_heartbeat(call) || awaits_api(call))) {
        timer_start(timer, LISTEN_MS);
        return;
    }
    uint64_t *listened_ms = &c->probes->roll_calls->listened_ms;
    *listened_ms = listens_from_ms(call) > *listened_ms ? listens_from_ms(call) : *listened_ms;
    settle(call);
}

void roll_call_hosts(struct cluster_op *op, void (*then)(struct cluster_op *op))
{
    struct cluster *c = op->c;
    struct host_roll_call *call = tsr_need(calloc(1, sizeof(*call)));
    call->op = op;
    call->then = then;
    call->began_ms = cluster_now(c);
    call->open = 1;
    for (size_t i = 0; i < health_count(c); i++) {
        uint64_t host = health_at(c, i)->id;
        if (host != c->o.self && (health_fresh(c, host) || health_awaited(c, host))) {
            call->pings[i] = (struct roll_ping){call, host};
            call->open++;
            cluster_peer(c, host, PEER_PING, json_object(), PING_MS, pinged, &call->pings[i]);
        }
    }
    reach_retry_apis(c);
    timer_init(&call->timer, c->o.loop, listen_for_heartbeats);
    listen_for_heartbeats(&call->timer);
}

static void pinged_without_quorum(struct cluster *c, void *arg, int status, json_t *result)
{
    struct host_seen *seen = health_seen(c, (uint64_t)(uintptr_t)arg);
    (void)result;
    if (seen != NULL && !c->leader) {
        *missed_ms(c, seen) = status != 0 ? cluster_now(c) : 0;
        *host_note(&c->probes->roll_calls->answered_ms, seen) = status == 0 ? cluster_now(c) : 0;
    }
}

void roll_call_without_quorum(struct cluster *c)
{
    for (size_t i = 0; i < health_count(c); i++) {
        uint64_t host = health_at(c, i)->id;
        if (host != c->o.self) {
            cluster_peer(c, host, PEER_PING, json_object(), PING_MS, pinged_without_quorum,
                         (void *)(uintptr_t)host);
        }
    }
}

bool roll_call_answered(struct cluster *c, uint64_t host)
{
    const struct host_seen *seen = health_seen(c, host);
    uint64_t at_ms = seen != NULL ? *host_note(&c->probes->roll_calls->answered_ms, seen) : 0;
    return at_ms != 0 && cluster_now(c) - at_ms < ANSWER_COUNTS_MS;
}

bool roll_call_unheard(struct cluster *c, uint64_t host)
{
    return !hearing_confirmed(c, host, c->probes->roll_calls->listened_ms);
}

bool roll_call_missed(struct cluster *c, uint64_t host)
{
    const struct host_seen *seen = health_seen(c, host);
    return seen != NULL && *missed_ms(c, seen) != 0 && *missed_ms(c, seen) >= seen->report_ms;
}
