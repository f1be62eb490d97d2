/* A firewall, or the port security of a cloud, may allow only the own address of a host. All probes
 * of reach.c then succeed, but no client gets through to the virtual IP there. So the other
 * hosts also connect to that address, and report the result. A miss counts only while the holder's
 * own address answers, because reach.c judges everything else.
 *
 * If they all miss it and no client arrives, the holder says that it cannot take the address. That
 * cannot be tried again once the address has moved, so it says so for a fixed time.
 *
 * A network may also keep only the hosts from that address. So if clients arrive although no probe
 * ever has, the holder ignores the misses from then on, and so do the hosts that hear of it.
 *
 * Invariant: at most one probe is under way. */
#include "cluster/probes/virtual_probe.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/lease.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/state.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum {
    MISSES = 10, /* they take longer than a reply to a client counts in api_reached.c */
    FAILED_MS = 10 * 60 * 1000,
};

static const char reached_key[] = "reached_virtual_ip_on", missed_key[] = "missed_virtual_ip_on";
static const char useless_key[] = "virtual_ip_only_for_clients";

struct virtual_probe {
    char url[128]; /* everything below is about this address */
    /* as another host than the holder */
    uint64_t target, asked; /* the holder now, and when the probe under way began; 0: none */
    unsigned misses;
    bool reached;
    /* as the holder */
    enum { PROBES_UNTRIED, PROBES_WORK, PROBES_USELESS } worth;
    uint64_t failed_until_ms;
};

struct virtual_probe *virtual_probe_new(void)
{
    struct virtual_probe *probe = tsr_need(calloc(1, sizeof(*probe)));
    return probe;
}

void virtual_probe_ended(struct cluster *c, bool reached, bool filtered)
{
    struct virtual_probe *p = c->probes->virtual_probe;
    if (p->asked == p->target) {
        p->reached = reached;
        p->misses = reached || filtered ? 0 : p->misses + 1;
    }
    p->asked = 0;
}

static void try_holder(struct cluster *c, struct virtual_probe *p)
{
    uint64_t holder = lease_holder(c);
    bool tells = holder != c->o.self && state_ready(c) && endpoint_network(c->o.endpoint) != NULL &&
                 reach_api_answered(c, holder);
    if (!tells || p->target != holder) {
        p->target = tells ? holder : 0;
        p->misses = 0;
        p->reached = false;
    }
    if (p->target != 0 && p->asked == 0) {
        p->asked = p->target;
        cluster_pend(c);
        c->o.probe(c->o.arg, c, VIRTUAL_PROBE_KEY, endpoint_url(c->o.endpoint));
    }
}

bool virtual_probe_in_doubt(struct cluster *c)
{
    return c->probes->virtual_probe->misses >= MISSES / 2;
}

struct reports_about_self {
    bool reached, missed, useless;
};

/* The virtual IP may have a network of its own, which the other host may have lost. So a miss needs
 * the evidence that some machine there answers that host. */
static struct reports_about_self read_reports(struct cluster *c)
{
    struct reports_about_self said = {0};
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(c->o.load, hosts);
    for (const struct placement_host *h = hosts; h < hosts + count; h++) {
        const struct host_report *report = health_report(c, h->id);
        bool credible =
            h->up && h->image_role && client_network_of(report) == CLIENT_NETWORK_ANSWERS;
        said.reached = said.reached ||
                       (h->up && (uint64_t)json_int(report->json, reached_key, 0) == c->o.self);
        said.missed = said.missed ||
                      (credible && (uint64_t)json_int(report->json, missed_key, 0) == c->o.self);
        said.useless = said.useless || (h->up && strcmp(json_str_or(report->json, useless_key, "-"),
                                                        c->probes->virtual_probe->url) == 0);
    }
    return said;
}

static void judge_self(struct cluster *c, struct virtual_probe *p, struct reports_about_self said)
{
    if (said.reached) {
        p->worth = PROBES_WORK;
        p->failed_until_ms = 0;
    } else if (api_reached_by_clients(c, c->o.self)) {
        p->worth = said.missed && p->worth == PROBES_UNTRIED ? PROBES_USELESS : p->worth;
        p->failed_until_ms = 0;
    } else if (said.missed && p->worth != PROBES_USELESS) {
        if (!virtual_probe_has_failed(c)) {
            log_warn("cluster", "other hosts reach this one, but not at the virtual IP");
        }
        p->failed_until_ms = cluster_now(c) + FAILED_MS;
    }
}

void virtual_probe_tick(struct cluster *c)
{
    struct virtual_probe *p = c->probes->virtual_probe;
    if (strcmp(p->url, endpoint_url(c->o.endpoint)) != 0) {
        *p = (struct virtual_probe){.asked = p->asked};
        (void)str_copy(p->url, sizeof(p->url), endpoint_url(c->o.endpoint));
        return; /* the reports are still about the old address */
    }
    try_holder(c, p);
    if (!state_ready(c)) {
        return;
    }
    struct reports_about_self said = read_reports(c);
    if (said.useless && p->worth == PROBES_UNTRIED) {
        p->worth = PROBES_USELESS;
        p->failed_until_ms = 0;
    }
    if (endpoint_seen(c->o.endpoint) == ADDRESS_HELD) {
        judge_self(c, p, said);
    }
}

void virtual_probe_report(struct cluster *c, json_t *report)
{
    const struct virtual_probe *p = c->probes->virtual_probe;
    if (p->reached || p->misses >= MISSES) {
        json_set_int(report, p->reached ? reached_key : missed_key, (int64_t)p->target);
    }
    if (p->worth == PROBES_USELESS) {
        json_set_str(report, useless_key, p->url);
    }
}

bool virtual_probe_has_failed(struct cluster *c)
{
    return cluster_now(c) < c->probes->virtual_probe->failed_until_ms;
}
