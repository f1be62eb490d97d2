/* A firewall, or the port security of a cloud, may allow only the own address of a host. All probes
 * of reach.c then succeed, but no client gets through to the virtual IP there. So the other
 * hosts also connect to that address, and report the result. A miss counts only while the holder's
 * own address answers, because reach.c judges everything else.
 *
 * A network may also keep only the hosts from that address, and without clients that looks the
 * same. So the hosts share what the probe is worth:
 *
 *   unproven   no image host has got through on any holder; misses concern only the doctor
 *   proven     one has. A holder at which nobody arrives for SILENT_MS says that it cannot take the
 *              address. That cannot be tried again after the move, so it says so for a fixed time.
 *   spent      a holder has said so, and further misses move nothing. A success proves the probe
 *              again. A client that arrives in spite of the misses makes it unproven.
 *
 * The worth is the remainder of a number that only grows, so the highest one in any report is the
 * latest. It lasts as long as any host runs.
 *
 * Invariant: at most one probe is under way. */
#include "cluster/probes/virtual_probe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/lease.h"
#include "cluster/members/hosts.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/state.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/sys/arrivals.h"

enum {
    MISSES = 10,
    MISSES_MS = 20000, /* the time of that many probes */
    NOTED_FAILURES = 3,
    SILENT_MS = 40000,
    FAILED_MS = 10 * 60 * 1000,
};

enum worth { UNPROVEN, PROVEN, SPENT, WORTHS };

static const char reached_key[] = "reached_virtual_ip_on", missed_key[] = "missed_virtual_ip_on";
static const char useless_key[] = "virtual_ip_only_for_clients";
static const char shared_key[] = "virtual_ip_probe";

struct virtual_probe {
    char url[128]; /* everything below is about this address; it has no port, as those may differ */
    int64_t step;  /* see worth_of */
    /* as another host than the holder */
    uint64_t target, asked;    /* the holder now, and when the probe under way began; 0: none */
    unsigned misses, failures; /* in a row; the second includes what its own firewall has dropped */
    bool reached;
    /* as the holder */
    uint64_t missed_ms; /* since when the others report misses; 0: they do not */
    bool unanswered;
    uint64_t failed_until_ms;
};

static enum worth worth_of(const struct virtual_probe *p)
{
    return (enum worth)(p->step % WORTHS);
}

static void advance_to(struct virtual_probe *p, enum worth worth)
{
    while (worth_of(p) != worth) {
        p->step++;
    }
}

/* ":9292" of a URL without a path, or "". */
static const char *port_of(const char *url)
{
    const char *colon = strrchr(url, ':');
    return colon != NULL ? colon : "";
}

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
        p->failures = reached ? 0 : p->failures + 1;
    }
    p->asked = 0;
}

static void try_holder(struct cluster *c, struct virtual_probe *p, const struct host *holder)
{
    bool tells = holder != NULL && holder->id != c->o.self && state_ready(c) &&
                 endpoint_network(c->o.endpoint) != NULL && reach_api_answered(c, holder->id);
    if (!tells || p->target != holder->id) {
        p->target = tells ? holder->id : 0;
        p->misses = p->failures = 0;
        p->reached = false;
    }
    if (tells && p->asked == 0) {
        char url[sizeof(p->url) + 8];
        (void)snprintf(url, sizeof(url), "%s%.6s", p->url, port_of(holder->api_url));
        p->asked = p->target;
        cluster_pend(c);
        c->o.probe(c->o.arg, c, VIRTUAL_PROBE_KEY, url);
    }
}

bool virtual_probe_in_doubt(struct cluster *c)
{
    const struct virtual_probe *p = c->probes->virtual_probe;
    return worth_of(p) != UNPROVEN && p->misses >= MISSES / 2;
}

/* Learns what the probe is worth, and returns whether it fails on the present holder. The virtual
 * IP may have a network of its own, which the other host may have lost. So a miss needs the
 * evidence that some machine there answers that host. */
static bool read_reports(struct cluster *c, struct virtual_probe *p, const struct hosts *hosts)
{
    int64_t holder = (int64_t)lease_holder(c);
    bool reached = false, missed = false;
    hosts_each(h, hosts) {
        const struct host_report *report = health_report(c, h->id);
        const json_t *shared = json_obj(report->json, shared_key);
        if (strcmp(json_str_or(shared, "url", p->url), p->url) != 0) {
            continue;
        }
        int64_t step = json_int(shared, "step", 0);
        p->step = step > p->step && step < INT32_MAX ? step : p->step;
        if (h->state == HOST_UP && h->role == HOST_IMAGE) {
            reached = reached || json_int(report->json, reached_key, -1) == holder;
            missed = missed || (json_int(report->json, missed_key, -1) == holder &&
                                client_network_of(report) == CLIENT_NETWORK_ANSWERS);
        }
    }
    /* A host that gets no answers to its reports has only old ones of the others. */
    if (reached && (p->reached || arrivals_ages().virtual_ms < MISSES_MS)) {
        advance_to(p, PROVEN);
    }
    return missed && !reached;
}

/* A probe that succeeds is an arrival too, even that of a witness. */
static void judge_self(struct cluster *c, struct virtual_probe *p, bool missed)
{
    uint64_t now = cluster_now(c), silent_ms = arrivals_ages().virtual_ms;
    p->missed_ms = !missed ? 0 : p->missed_ms != 0 ? p->missed_ms : now;
    p->unanswered = missed && worth_of(p) != UNPROVEN && silent_ms >= SILENT_MS &&
                    now - p->missed_ms >= SILENT_MS - MISSES_MS;
    if (silent_ms < MISSES_MS) {
        p->failed_until_ms = 0;
        if (missed && worth_of(p) == SPENT) {
            advance_to(p, UNPROVEN);
        }
    } else if (p->unanswered && worth_of(p) == PROVEN) {
        log_warn("cluster", "other hosts reach this one, but no longer at the virtual IP");
        advance_to(p, SPENT);
        p->failed_until_ms = now + FAILED_MS;
    } else if (p->unanswered && virtual_probe_has_failed(c)) { /* no host could take it yet */
        p->failed_until_ms = now + FAILED_MS;
    }
}

void virtual_probe_tick(struct cluster *c, const struct hosts *hosts)
{
    struct virtual_probe *p = c->probes->virtual_probe;
    char url[sizeof(p->url)];
    (void)str_copy(url, sizeof(url), endpoint_url(c->o.endpoint));
    url[strlen(url) - strlen(port_of(url))] = '\0';
    if (strcmp(p->url, url) != 0) {
        *p = (struct virtual_probe){.asked = p->asked};
        (void)str_copy(p->url, sizeof(p->url), url);
    }
    bool missed = state_ready(c) && read_reports(c, p, hosts);
    try_holder(c, p, hosts_by_id(hosts, lease_holder(c)));
    if (endpoint_seen(c->o.endpoint) == ADDRESS_HELD) {
        judge_self(c, p, missed);
    } else {
        p->missed_ms = 0;
        p->unanswered = false;
    }
    if (worth_of(p) == UNPROVEN) {
        p->failed_until_ms = 0;
    }
}

void virtual_probe_report(struct cluster *c, json_t *report)
{
    const struct virtual_probe *p = c->probes->virtual_probe;
    if (p->reached || p->misses >= MISSES) {
        json_set_int(report, p->reached ? reached_key : missed_key, (int64_t)p->target);
    }
    /* This is for the doctor. */
    if (worth_of(p) == UNPROVEN && p->failures >= NOTED_FAILURES) {
        json_set_str(report, useless_key, endpoint_url(c->o.endpoint));
    }
    if (p->url[0] != '\0') {
        json_object_set_new(report, shared_key,
                            json_pack("{s:s,s:I,s:b}", "url", p->url, "step", (json_int_t)p->step,
                                      "unanswered", p->unanswered));
    }
}

bool virtual_probe_is_unanswered(struct cluster *c, uint64_t host)
{
    return json_bool(json_obj(health_report(c, host)->json, shared_key), "unanswered", false);
}

bool virtual_probe_has_failed(struct cluster *c)
{
    return cluster_now(c) < c->probes->virtual_probe->failed_until_ms;
}
