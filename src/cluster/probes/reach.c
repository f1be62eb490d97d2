/* Which ports of other hosts this host reaches.
 *
 * Whether clients can reach the hosts, if they use a network of their own. Once a second,
 * each host connects to the API of every other host, and reports those that it cannot reach. If at
 * least two hosts, and a majority of the reporters, cannot reach a host that still talks to the
 * leader, the leader believes them. Such a host tells load balancers so, and does not stay the
 * admin endpoint. If this would leave no host, the network between the hosts is at fault, and no
 * host is named.
 *
 * A boot storm can fill a host's link so that the probes fail, and moving the virtual IP would cut
 * every transfer. But transfers also go on behind a firewall that drops only new connections. The
 * difference is that a full link lets a handshake through now and then. So transfers put the
 * verdict off only for a while, and each handshake from another machine begins that time again.
 *
 * Two image hosts have only each other's word, and the fault may be that of the one that complains.
 * With a virtual IP the leader must still decide, so it looks for evidence that this one is well
 * connected: its own API is reached, or it alone hears other machines (client_network.c). A host
 * whose own firewall does not let its probes out says so, and they then count against nobody.
 *
 * The ports that only hosts use are tried less often. A firewall may block one of them, and then
 * the host looks healthy to some hosts and dead to others. That is most likely at a first join, so
 * a new host tries these ports even before it has the records of the others.
 *
 * A port is either untried, answering, or missed after PROBE_MISSES failures in a row. One success
 * makes it answering again.
 *
 * Invariant: at most one probe of each port is under way, so a network that drops packets does not
 * make them pile up. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "cluster/state.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/probes/reach_private.h"
#include "cluster/probes/virtual_probe.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/cluster/probes.h"
#include "tessera/sys/transfers.h"

enum {
    PROBE_EVERY_MS = 1000,
    PORTS_EVERY_MS = 2000,
    PROBE_MISSES = 3,
    MISSED_MS = PROBE_MISSES * PROBE_EVERY_MS, /* the time of that many probes */
    SERVING_COUNTS_MS = 3000,                  /* the probes need a while to succeed again */
    REPORTERS_MIN = 2,
    /* After a fault that hits both directions, the other host's probes have failed too by then. */
    ONE_WAY_MS = 5000,
    PORT_SHIFT = 56, /* probes get port and host in one number, as ids are small */
};

struct reach *reach_new(void)
{
    struct reach *reach = tsr_need(calloc(1, sizeof(*reach)));
    return reach;
}

void reach_free(struct reach *reach)
{
    hosts_free(reach->contacts);
    free(reach);
}

void cluster_set_contacts(struct cluster *c, const json_t *contacts)
{
    json_auto_t *copy = tsr_need(json_deep_copy(contacts));
    for (size_t i = 0; i < json_array_size(copy); i++) {
        json_set_str(json_array_get(copy, i), "state", "up");
    }
    hosts_free(c->probes->reach->contacts);
    c->probes->reach->contacts = hosts_decode(copy);
}

static const char *const port_names[REACH_PORTS] = {"api", "data", "consensus"};

static const char api_filtered_key[] = "api_filtered";

static uint64_t key_of(uint64_t host, enum reach_port port)
{
    return host | (uint64_t)port << PORT_SHIFT;
}

static struct port_probe *probe_of(struct cluster *c, uint64_t key)
{
    struct reach *reach = c->probes->reach;
    uint64_t host = key & (((uint64_t)1 << PORT_SHIFT) - 1);
    enum reach_port port = (enum reach_port)(key >> PORT_SHIFT);
    for (size_t i = 0; i < reach->count; i++) {
        if (reach->probes[i].host == host && reach->probes[i].port == port) {
            return &reach->probes[i];
        }
    }
    if (reach->count == array_len(reach->probes)) {
        return NULL;
    }
    struct port_probe *r = &reach->probes[reach->count++];
    *r = (struct port_probe){.host = host, .port = port};
    return r;
}

static void end_probe(struct cluster *c, uint64_t key, bool reached, bool filtered)
{
    if (key == VIRTUAL_PROBE_KEY) {
        virtual_probe_ended(c, reached, filtered);
        cluster_unpend(c);
        return;
    }
    struct port_probe *r = probe_of(c, key & ~PROBE_KEY_PATIENT);
    if (r != NULL) {
        r->pending = false;
        r->answered = reached;
        r->misses = reached ? 0 : r->misses + 1;
        r->filtered = filtered;
        r->failed_ms = reached ? r->failed_ms : cluster_now(c);
    }
    cluster_unpend(c);
}

void cluster_probed(struct cluster *c, uint64_t host, bool reached)
{
    end_probe(c, host, reached, false);
}

void cluster_probe_filtered(struct cluster *c, uint64_t host)
{
    end_probe(c, host, false, true);
}

/* Whether its transfers make progress, and that still speaks for the host. */
static bool serves_clients(const struct host_report *report)
{
    return report->serving && api_reached_handshake_age_ms(report->json, 0) < HANDSHAKE_COUNTS_MS;
}

static void probe(struct cluster *c, uint64_t key, const char *url)
{
    struct port_probe *r = probe_of(c, key);
    if (r != NULL && url[0] == '\0') {
        r->answered = false;
    } else if (r != NULL && !r->pending) {
        bool patient = r->port == REACH_API && r->misses >= PROBE_MISSES && state_ready(c) &&
                       serves_clients(health_report(c, r->host)) &&
                       reach_port_answered(c, r->host, REACH_DATA);
        r->pending = true;
        cluster_pend(c);
        c->o.probe(c->o.arg, c, patient ? key | PROBE_KEY_PATIENT : key, url);
    }
}

/* Hosts report over the data port. So one that counts as down may only be cut off from that port,
 * and then it still answers at its port for consensus. */
static bool only_seems_down(struct cluster *c, const struct host *host)
{
    return host->state == HOST_DOWN && host->id != c->o.self &&
           reach_port_answered(c, host->id, REACH_CONSENSUS);
}

/* That a host which is really down does not answer is no firewall's fault. Its port for consensus
 * is still tried, for only_seems_down, and so is the data port of one that was left behind, for
 * reach_port_filtered. But the misses of that time do not count. */
static void probe_port(struct cluster *c, const struct host *host, enum reach_port port)
{
    char url[300];
    uint64_t key = key_of(host->id, port);
    const char *address = port == REACH_DATA ? host->peer_address : host->raft_address;
    bool counts = host->state == HOST_UP || (port == REACH_DATA && only_seems_down(c, host));
    bool tried =
        counts || (host->state == HOST_DOWN && (port == REACH_CONSENSUS || host->left_behind));
    if (tried && address[0] != '\0') {
        (void)snprintf(url, sizeof(url), "tls://%s", address);
        probe(c, key, url);
    }
    if ((!counts || address[0] == '\0') && probe_of(c, key) != NULL) {
        probe_of(c, key)->misses = 0;
    }
}

/* The first miss is enough, so that the neighbours' answer is known when the miss is reported. */
static bool misses_an_api(struct cluster *c)
{
    struct reach *reach = c->probes->reach;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = state_ready(c) ? cluster_load_get(c->o.load, hosts) : 0;
    for (size_t i = 0; i < reach->count; i++) {
        const struct port_probe *r = &reach->probes[i];
        for (size_t k = 0; k < count && r->port == REACH_API && r->misses > 0; k++) {
            if (hosts[k].id == r->host && hosts[k].up && hosts[k].image_role) {
                return true;
            }
        }
    }
    return false;
}

/* No other image host can try this one, so only its neighbours show whether it is still on their
 * network. That matters if it has the virtual IP and no client comes, or before it fences. */
static bool is_unproven_survivor(struct cluster *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    enum address_state address = endpoint_seen(c->o.endpoint);
    size_t count = cluster_load_get(c->o.load, hosts), others = 0, away = 0;
    bool holds = address == ADDRESS_HELD || address == ADDRESS_BORROWED;
    bool may_fence = count == 2 && !state_ready(c);
    if (!may_fence && (!holds || api_reached_by_clients(c, c->o.self))) {
        return false;
    }
    for (const struct placement_host *h = hosts; h < hosts + count; h++) {
        if (h->id != c->o.self && h->image_role) {
            others++;
            away += !h->up || reach_missed(c, h->id);
        }
    }
    return others > 0 && away == others;
}

void reach_probe(struct cluster *c)
{
    struct reach *reach = c->probes->reach;
    uint64_t now = cluster_now(c);
    client_network_tick(c,
                        misses_an_api(c) || virtual_probe_in_doubt(c) || is_unproven_survivor(c));
    if (!state_ready(c) && state_contact_ms(c) != 0 && now - state_contact_ms(c) >= MISSED_MS) {
        reach->apart_ms = now;
    }
    if (now - reach->probed_ms < PROBE_EVERY_MS) {
        return;
    }
    reach->probed_ms = now;
    bool ports = now - reach->ports_probed_ms >= PORTS_EVERY_MS;
    reach->ports_probed_ms = ports ? now : reach->ports_probed_ms;
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return;
    }
    if (ports) {
        virtual_probe_tick(c, hosts);
    }
    if (hosts->record_count > 0) {
        hosts_free(reach->contacts);
        reach->contacts = NULL;
    }
    const struct hosts *others = reach->contacts != NULL ? reach->contacts : hosts;
    hosts_each(h, others) {
        if (h->id == c->o.self) {
            continue;
        }
        probe(c, key_of(h->id, REACH_API), h->api_url);
        if (ports) {
            probe_port(c, h, REACH_DATA);
            probe_port(c, h, REACH_CONSENSUS);
        }
    }
}

bool reach_missed(struct cluster *c, uint64_t host)
{
    struct port_probe *r = host == c->o.self ? NULL : probe_of(c, host);
    return r != NULL && r->misses >= PROBE_MISSES;
}

bool reach_is_filtered(struct cluster *c, enum reach_port port)
{
    const struct reach *reach = c->probes->reach;
    for (const struct port_probe *r = reach->probes; r < reach->probes + reach->count; r++) {
        if (r->port == port && r->filtered && r->misses > 0) {
            return true;
        }
    }
    return false;
}

bool reach_port_filtered(struct cluster *c, uint64_t host, enum reach_port port)
{
    const struct port_probe *r = probe_of(c, key_of(host, port));
    return r != NULL && r->filtered;
}

bool reach_blames(struct cluster *c, uint64_t host)
{
    return reach_missed(c, host) && !probe_of(c, host)->filtered;
}

bool reach_failed_within(struct cluster *c, uint64_t host, uint64_t ms)
{
    const struct port_probe *r = probe_of(c, key_of(host, REACH_CONSENSUS));
    return r != NULL && r->failed_ms != 0 && cluster_now(c) - r->failed_ms < ms;
}

void reach_retry_apis(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (!misses_an_api(c) || hosts_read(c, &hosts) != 0) {
        return;
    }
    hosts_each(h, hosts) {
        if (reach_missed(c, h->id)) {
            probe(c, key_of(h->id, REACH_API), h->api_url);
        }
    }
}

bool reach_retry_runs(struct cluster *c, uint64_t host)
{
    const struct port_probe *r = probe_of(c, key_of(host, REACH_API));
    return r != NULL && r->pending && r->misses >= PROBE_MISSES;
}

bool reach_api_answered(const struct cluster *c, uint64_t host)
{
    struct reach *reach = c->probes->reach;
    for (size_t i = 0; i < reach->count; i++) {
        if (reach->probes[i].host == host && reach->probes[i].port == REACH_API) {
            return reach->probes[i].answered;
        }
    }
    return false;
}

void reach_forget(struct cluster *c, uint64_t host)
{
    struct reach *reach = c->probes->reach;
    for (size_t i = reach->count; i-- > 0;) {
        if (reach->probes[i].host == host) {
            reach->probes[i] = reach->probes[--reach->count];
        }
    }
}

void reach_note_blocked(struct cluster *c, bool blocked)
{
    c->probes->reach->blocked = blocked;
}

/* While this host was cut off, as by a switch that rebooted, all its probes failed. That says
 * nothing against the others until it has tried again. */
static bool was_apart(struct cluster *c)
{
    uint64_t apart_ms = c->probes->reach->apart_ms;
    return state_ready(c) && apart_ms != 0 && cluster_now(c) - apart_ms < MISSED_MS;
}

void reach_report(struct cluster *c, json_t *report)
{
    struct reach *reach = c->probes->reach;
    json_auto_t *ports = json_array(), *filtered = json_array();
    json_t *list = json_array();
    for (size_t i = 0; i < reach->count; i++) {
        const struct port_probe *r = &reach->probes[i];
        if (r->misses < PROBE_MISSES || was_apart(c)) {
            continue;
        }
        if (r->port == REACH_API) {
            json_array_append_new(list, json_integer((json_int_t)r->host));
            if (r->filtered) {
                json_array_append_new(filtered, json_integer((json_int_t)r->host));
            }
        } else {
            json_array_append_new(ports, json_pack("{s:I,s:s}", "host", (json_int_t)r->host, "port",
                                                   port_names[r->port]));
        }
    }
    json_object_set_new(report, "unreached", list);
    if (json_array_size(ports) > 0) {
        json_object_set(report, "unreached_ports", ports);
    }
    if (json_array_size(filtered) > 0) {
        json_object_set(report, api_filtered_key, filtered);
    }
    if (transfers_progress()) {
        reach->serving_until_ms = cluster_now(c) + SERVING_COUNTS_MS;
    }
    if (cluster_now(c) < reach->serving_until_ms) {
        json_object_set_new(report, "serving", json_true());
    }
    client_network_report(c, report);
    virtual_probe_report(c, report);
}

static bool has(const json_t *list, uint64_t host)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if ((uint64_t)json_integer_value(json_array_get(list, i)) == host) {
            return true;
        }
    }
    return false;
}

bool reach_report_blames(const json_t *report, uint64_t host)
{
    return has(json_arr(report, "unreached"), host) &&
           !has(json_arr(report, api_filtered_key), host);
}

/* Whether enough of the other hosts report that they cannot reach the API of @host. */
static bool believed(struct cluster *c, uint64_t host)
{
    unsigned reporters = 0, against = 0;
    for (size_t i = 0; i < health_count(c); i++) {
        const struct host_seen *s = health_at(c, i);
        if (s->id != host && s->report.json != NULL && health_fresh(c, s->id)) {
            reporters++;
            against += reach_report_blames(s->report.json, host);
        }
    }
    return reporters >= REPORTERS_MIN && against * 2 > reporters;
}

/* The other image host that reports, if there is exactly one. */
static const struct host_report *only_other(struct cluster *c, const struct hosts *hosts,
                                            uint64_t host, uint64_t *id_out)
{
    unsigned count = 0;
    hosts_each(h, hosts) {
        if (h->id != host && h->role == HOST_IMAGE && health_fresh(c, h->id)) {
            *id_out = h->id;
            count++;
        }
    }
    return count == 1 ? health_report(c, *id_out) : NULL;
}

static bool witness_reaches(struct cluster *c, const struct hosts *hosts, uint64_t host)
{
    hosts_each(h, hosts) {
        if (h->role == HOST_WITNESS && health_fresh(c, h->id) &&
            !has(health_report(c, h->id)->unreached, host)) {
            return true;
        }
    }
    return false;
}

/* For how long the word of the only other image host must be against @s; 0: it is not. That host
 * must not be at fault itself. */
static uint64_t blame_lasts_ms(struct cluster *c, const struct hosts *hosts,
                               const struct host_seen *s)
{
    uint64_t other_id = 0;
    const struct host_report *own = &s->report, *other = only_other(c, hosts, s->id, &other_id);
    if (endpoint_seen(c->o.endpoint) == ADDRESS_NONE || other == NULL || other->endpoint_unfit ||
        !has(other->unreached, s->id)) {
        return 0;
    }
    /* If this host cannot try the other one, that may well be off the clients' network. A host that
     * was found out earlier, perhaps by a third one that has failed since, is not believed. */
    bool doubts_other =
        (reach_report_blames(own->json, other_id) && !own->verdicts[VERDICT_UNREACHABLE]) ||
        (has(own->unreached, other_id) && client_network_of(other) == CLIENT_NETWORK_SILENT);
    if (reach_report_blames(other->json, s->id) && !doubts_other &&
        !json_bool(own->json, "clients_served", false)) {
        return witness_reaches(c, hosts, s->id) ? 0 : ONE_WAY_MS;
    }
    bool alone = client_network_of(own) == CLIENT_NETWORK_SILENT &&
                 client_network_of(other) == CLIENT_NETWORK_ANSWERS;
    return alone ? MISSED_MS : 0;
}

/* Whether another machine has lately connected to @s, at a time when the probes were failing. */
static bool refutes_probes(struct cluster *c, const struct hosts *hosts, const struct host_seen *s)
{
    uint64_t other_id = 0, *since_ms = host_note(&c->probes->reach->missed_ms, s);
    const struct host_report *other = only_other(c, hosts, s->id, &other_id);
    bool missed = believed(c, s->id) || (other != NULL && has(other->unreached, s->id));
    if (!missed || !health_fresh(c, s->id)) {
        *since_ms = 0;
        return false;
    }
    *since_ms = *since_ms != 0 ? *since_ms : cluster_now(c);
    uint64_t age_ms = api_reached_handshake_age_ms(s->report.json, UINT64_MAX);
    return age_ms < HANDSHAKE_COUNTS_MS && *since_ms + age_ms < s->report_ms;
}

/* When a host or a switch returns, the probes succeed again one by one, and for a moment some
 * reports are against a host without a fault. So the evidence must last until all have tried again.
 */
static bool is_cut(struct cluster *c, const struct hosts *hosts, const struct host *host,
                   const struct host_seen *s, bool all_missed)
{
    uint64_t *since_ms = host_note(&c->probes->reach->blamed_ms, s), now = cluster_now(c);
    uint64_t lasts_ms = !all_missed && believed(c, s->id) ? MISSED_MS
                        : host->role == HOST_IMAGE        ? blame_lasts_ms(c, hosts, s)
                                                          : 0;
    if (refutes_probes(c, hosts, s) || serves_clients(&s->report) || lasts_ms == 0 ||
        !health_fresh(c, s->id)) {
        *since_ms = 0;
        return false;
    }
    *since_ms = *since_ms != 0 ? *since_ms : now;
    return s->report.verdicts[VERDICT_UNREACHABLE] || now - *since_ms >= lasts_ms;
}

bool reach_cut(struct cluster *c, uint64_t host)
{
    return health_report(c, host)->verdicts[VERDICT_UNREACHABLE];
}

bool reach_awaits_evidence(struct cluster *c, const struct host_seen *s)
{
    return cluster_now(c) - s->first_ms < MISSED_MS + PROBE_EVERY_MS;
}

void reach_duty(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return;
    }
    unsigned image = hosts_with_role(hosts, HOST_IMAGE), cut = 0;
    hosts_each(h, hosts) {
        cut +=
            h->role == HOST_IMAGE && believed(c, h->id) && !serves_clients(health_report(c, h->id));
    }
    hosts_each(h, hosts) {
        struct host_seen *s = health_seen(c, h->id);
        if (s == NULL || s->report.json == NULL) {
            continue;
        }
        bool now = is_cut(c, hosts, h, s, cut >= image);
        bool before = s->report.verdicts[VERDICT_UNREACHABLE];
        if (before && reach_awaits_evidence(c, s)) {
            continue;
        }
        if (now != before) {
            log_warn("cluster", "the API of host %s %s", h->name,
                     now ? "cannot be reached by the other hosts" : "is reachable again");
        }
        host_report_judge(&s->report, VERDICT_UNREACHABLE, now);
    }
}

/* --- ports between the hosts ---------------------------------------------------------------- */

bool reach_port_missed(struct cluster *c, uint64_t host, enum reach_port port)
{
    const struct port_probe *r = probe_of(c, key_of(host, port));
    return r != NULL && r->misses >= PROBE_MISSES;
}

bool reach_port_answered(struct cluster *c, uint64_t host, enum reach_port port)
{
    const struct port_probe *r = probe_of(c, key_of(host, port));
    return r != NULL && r->answered;
}

/* This host's own knowledge is newer than its report, which
 * may not even arrive. */
bool reach_missed_by(struct cluster *c, const struct host *from, uint64_t host,
                     enum reach_port port)
{
    if (from->id == c->o.self) {
        return reach_port_missed(c, host, port);
    }
    if (port == REACH_API) {
        return from->state == HOST_UP && has(from->report.unreached, host);
    }
    return from->state == HOST_UP && host_report_misses_port(&from->report, host, port_names[port]);
}

bool reach_blocked(struct cluster *c, const struct hosts *hosts, uint64_t host)
{
    const struct host *own = hosts_by_id(hosts, host);
    if (own != NULL && own->report.verdicts[VERDICT_DEAF]) {
        return true;
    }
    hosts_each(other, hosts) {
        if (other == own || own == NULL) {
            continue;
        }
        if (reach_missed_by(c, other, host, REACH_CONSENSUS) ||
            (other->leader && reach_missed_by(c, own, other->id, REACH_CONSENSUS))) {
            return true;
        }
    }
    return false;
}

static void warn_port(struct cluster *c, json_t *list, const struct hosts *hosts,
                      const struct host *host, enum reach_port port)
{
    uint64_t id = host->id;
    const char *address = port == REACH_DATA ? host->peer_address : host->raft_address;
    char by[128] = "";
    size_t used = 0;
    hosts_each(from, hosts) {
        if (from->id != id && used < sizeof(by) && reach_missed_by(c, from, id, port)) {
            int n =
                snprintf(by + used, sizeof(by) - used, "%s%s", used > 0 ? ", " : "", from->name);
            used += n > 0 ? (size_t)n : 0;
        }
    }
    if (used == 0 && id == c->o.self && port == REACH_CONSENSUS && c->probes->reach->blocked) {
        used = str_copy(by, sizeof(by), "the others"); /* without a leader, no reports come */
    }
    if (used > 0) {
        warning_add(list, (struct warning){.code = WARNING_PORT_BLOCKED, .host = host->name},
                    "host %s runs, but %s cannot connect to it at %s", host->name, by, address);
    }
}

/* The probes show which end is blocked, unless new connections get through and later packets do
 * not. So this names the ports of both. A host that hears nothing does not know the leader. */
static void warn_deaf(json_t *list, const struct hosts *hosts, const struct host *host)
{
    const char *leader = "that of the leader";
    hosts_each(other, hosts) {
        leader = other->leader ? other->raft_address : leader;
    }
    warning_add(
        list, (struct warning){.code = WARNING_PORT_BLOCKED, .host = host->name, .reason = "deaf"},
        "host %s runs, but cannot vote or make changes: messages get lost between its consensus "
        "port %s and %s",
        host->name, host->raft_address, leader);
}

static void warn_contact(struct cluster *c, json_t *list, const struct host *host,
                         enum reach_port port)
{
    if (reach_port_missed(c, host->id, port)) {
        warning_add(list, (struct warning){.code = WARNING_PORT_BLOCKED, .host = host->name},
                    "this host has joined, but cannot connect to host %s at %s", host->name,
                    port == REACH_DATA ? host->peer_address : host->raft_address);
    }
}

void reach_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    const struct hosts *contacts = c->probes->reach->contacts;
    if (contacts != NULL) {
        hosts_each(host, contacts) {
            warn_contact(c, list, host, REACH_DATA);
            warn_contact(c, list, host, REACH_CONSENSUS);
        }
    }
    hosts_each(host, hosts) {
        if (host->state == HOST_UP && host->report.verdicts[VERDICT_DEAF]) {
            warn_deaf(list, hosts, host);
        }
    }
    hosts_each(host, hosts) {
        if (host->state == HOST_UP) {
            warn_port(c, list, hosts, host, REACH_DATA);
            warn_port(c, list, hosts, host, REACH_CONSENSUS);
        } else if (only_seems_down(c, host)) {
            warn_port(c, list, hosts, host, REACH_DATA);
        }
    }
}
