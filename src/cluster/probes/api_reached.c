/* reach.c names a host only if the fault is known to be its own, because the address then moves.
 * But before anybody counts on a host, somebody must have reached it: a client, or another host.
 *
 * The hosts that have failed to reach it may stop, and that mends nothing. So a host remembers
 * their word until a client arrives, or until another host can try again. */
#include "cluster/probes/api_reached.h"

#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/probes/virtual_probe.h"
#include "cluster/state.h"
#include "tessera/base/need.h"
#include "tessera/cluster/generation.h"
#include "tessera/sys/arrivals.h"
#include "tessera/sys/transfers.h"

enum { CLIENT_COUNTS_MS = 15000 }; /* for so long, a reply to a client proves the address */
enum { TOLD_COUNTS_MS = 3000, JUST_NOW_MS = 1500 };

static const char handshake_key[] = "handshake_age_ms";

struct api_reached {
    bool was_missed;        /* by the last hosts that have tried to reach this one */
    uint64_t told_until_ms; /* until then, api_reached_is_denied says yes */
};

struct api_reached *api_reached_new(void)
{
    struct api_reached *reached = tsr_need(calloc(1, sizeof(*reached)));
    return reached;
}

bool api_reached_by_clients(struct cluster *c, uint64_t host)
{
    if (host != c->o.self) {
        return json_bool(health_report(c, host)->json, "clients_served", false);
    }
    return (transfers_answered_within(CLIENT_COUNTS_MS) || transfers_progress()) &&
           arrivals_ages().any_ms < HANDSHAKE_COUNTS_MS;
}

uint64_t api_reached_handshake_age_ms(const json_t *report, uint64_t otherwise)
{
    int64_t age_ms = json_int(report, handshake_key, -1);
    return age_ms >= 0 ? (uint64_t)age_ms : otherwise;
}

static bool was_missed(struct cluster *c, uint64_t host)
{
    return host == c->o.self ? c->probes->api_reached->was_missed
                             : json_bool(health_report(c, host)->json, "api_was_missed", false);
}

/* Without a quorum the reports of the others are old, and say nothing. */
static bool has_a_say(struct cluster *c, const struct host *host)
{
    return state_ready(c) && (host->state == HOST_UP || host->id == c->o.self) &&
           (!c->leader || health_fresh(c, host->id));
}

/* @doubted: @host has signs of its own that clients may not reach it. They count if no other image
 * host can try it. */
static bool is_missed(struct cluster *c, const struct hosts *hosts, uint64_t host, bool doubted)
{
    bool tried = false, alone = true;
    if (api_reached_by_clients(c, host)) {
        return false;
    }
    hosts_each(record, hosts) {
        if (record->id == host || !has_a_say(c, record)) {
            continue;
        }
        struct host other = *record;
        other.report = *health_report(c, other.id);
        if (!reach_missed_by(c, &other, host, REACH_API)) {
            return false;
        }
        /* A witness need not be on the clients' network, and others may be known to have lost it.
         */
        if (other.role == HOST_IMAGE) {
            alone = false;
            tried = tried || (!endpoint_unfit(c, other.id) && !reach_cut(c, other.id));
        }
    }
    /* A firewall that has cost this host its quorum may drop clients too, and nobody can tell it.
     */
    bool shut_in = host == c->o.self && !state_ready(c) && reach_is_filtered(c, REACH_DATA);
    return alone ? was_missed(c, host) || shut_in || doubted : tried;
}

/* A takeover brings the quorum back, but it does not open the firewall that has cost this host its
 * quorum. The first client proves that the firewall spares the API. */
bool api_reached_took_over_behind_firewall(struct cluster *c)
{
    const struct generation *newest = &cluster_lineage(c)->list[0];
    hosts_auto_t *records = NULL; /* the hosts of a status do not say which was left behind */
    if (!newest->takeover || newest->host != c->o.self || !endpoint_in_use(c->o.endpoint) ||
        transfers_answered_within(cluster_now(c) - c->started_ms) || hosts_read(c, &records) != 0) {
        return false;
    }
    hosts_each(other, records) {
        if (other->left_behind && reach_port_filtered(c, other->id, REACH_DATA)) {
            return true;
        }
    }
    return false;
}

bool api_reached_by_nobody(struct cluster *c, const struct hosts *hosts, uint64_t host)
{
    bool doubted = host == c->o.self &&
                   (client_network_seems_lost(c) || api_reached_took_over_behind_firewall(c));
    return virtual_probe_is_unanswered(c, host) || is_missed(c, hosts, host, doubted);
}

/* Only clients of the virtual IP are noticed, so without one nothing would end that memory. */
static void remember(struct cluster *c, bool missed)
{
    c->probes->api_reached->was_missed = missed && endpoint_in_use(c->o.endpoint);
}

void api_reached_note_missed(struct cluster *c, bool missed)
{
    remember(c, missed);
    c->probes->api_reached->told_until_ms = missed ? cluster_now(c) + TOLD_COUNTS_MS : 0;
}

bool api_reached_is_denied(struct cluster *c)
{
    return cluster_now(c) < c->probes->api_reached->told_until_ms;
}

void api_reached_report(struct cluster *c, json_t *report)
{
    uint64_t self = c->o.self;
    hosts_auto_t *hosts = NULL;
    if ((was_missed(c, self) || health_report(c, self)->verdicts[VERDICT_UNCONFIRMED]) &&
        hosts_read(c, &hosts) == 0) {
        remember(c, is_missed(c, hosts, self, false)); /* neighbours can be asked again */
    }
    if (was_missed(c, self)) {
        json_set_bool(report, "api_was_missed", true);
    }
    /* Probes come every second, so the field of a healthy host stays 0, and is not sent again. */
    uint64_t age_ms = arrivals_ages().any_ms;
    json_set_int(report, handshake_key, age_ms < JUST_NOW_MS ? 0 : (int64_t)age_ms);
    if (api_reached_by_clients(c, self)) {
        json_set_bool(report, "clients_served", true);
    }
}
