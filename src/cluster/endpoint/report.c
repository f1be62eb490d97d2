/* Hosts tell the leader if clients would not find them at the virtual IP, and why. The leader then
 * gives the role to others. A witness never gets the role, so it does not need that network. */
#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/lease.h"
#include "cluster/lease_delay.h"
#include "cluster/members/hosts.h"
#include "cluster/state.h"
#include "cluster/probes/reach.h"
#include "cluster/probes/virtual_probe.h"
#include "tessera/cluster/superseded.h"
#include "tessera/consensus/timing.h"
#include "tessera/model/warning.h"

static bool is_unsteady(struct cluster *c)
{
    enum address_state seen = endpoint_seen(c->o.endpoint);
    return seen != ADDRESS_NONE && seen != ADDRESS_BORROWED && lease_delay_has_gaps(c);
}

/* The others see a holder that renews its lease, and would conclude that it has the address. A new
 * holder needs a moment to set it. */
static void report_absence(struct cluster *c, json_t *trouble)
{
    struct endpoint_record *r = endpoint_record(c->o.endpoint);
    if (lease_holder(c) != c->o.self || endpoint_on(c->o.endpoint) ||
        endpoint_seen(c->o.endpoint) == ADDRESS_BORROWED) {
        r->missing_ms = 0;
    } else if (r->missing_ms == 0) {
        r->missing_ms = cluster_now(c);
    } else if (cluster_now(c) - r->missing_ms >= LEASE_EXPIRY_MS) {
        json_set_bool(trouble, "missing", true);
    }
    if (is_unsteady(c)) {
        json_set_bool(trouble, "unsteady", true);
    }
}

void endpoint_report(struct cluster *c, json_t *report)
{
    json_t *trouble = endpoint_trouble(c->o.endpoint);
    if (c->stops_soon) {
        json_set_bool(report, "stops_soon", true);
    }
    if (trouble != NULL && superseded_now(c)) {
        json_set_bool(trouble, "unfit", true);
    }
    if (!json_bool(trouble, "unfit", true) && virtual_probe_has_failed(c)) {
        json_set_bool(trouble, "unfit", true);
        json_set_str(trouble, "text",
                     "because connections reach only its own address: allow the virtual IP in its "
                     "firewall and its security group");
    }
    if (trouble != NULL) {
        report_absence(c, trouble);
        json_object_set_new(report, "endpoint", trouble);
    }
}

bool endpoint_unfit(struct cluster *c, uint64_t host)
{
    const struct host_report *report = health_report(c, host);
    if (report->endpoint == NULL && endpoint_is_new(c->o.endpoint)) {
        return false;
    }
    /* A new leader's note about a host that has not reported yet says nothing about this. */
    return endpoint_in_use(c->o.endpoint) && report->own && report->endpoint_unfit;
}

bool endpoint_borrowed_by(struct cluster *c, uint64_t host)
{
    return json_bool(health_report(c, host)->endpoint, "borrowed", false);
}

static enum address_state reported_by_holder(struct cluster *c)
{
    uint64_t holder = lease_holder(c);
    json_auto_t *record = NULL;
    if (holder == c->o.self || hosts_read_one(c, holder, &record) != 0 ||
        host_decode(record).state == HOST_DOWN) {
        return ADDRESS_GONE;
    }
    const struct host_report *report = health_report(c, holder);
    if (endpoint_unfit(c, holder) || json_str(report->endpoint, "text") != NULL ||
        json_bool(report->endpoint, "missing", false) || reach_cut(c, holder)) {
        return ADDRESS_GONE;
    }
    if (json_bool(report->endpoint, "unsteady", false)) {
        return ADDRESS_UNSTEADY;
    }
    /* With current reports, status/evidence.c knows whether anybody else reaches the holder. */
    bool unknown = !state_ready(c) && reach_missed(c, holder) && !report->serving;
    return unknown ? ADDRESS_UNKNOWN : ADDRESS_ELSEWHERE;
}

enum address_state endpoint_address(struct cluster *c)
{
    enum address_state seen = endpoint_seen(c->o.endpoint);
    if (seen == ADDRESS_HELD && is_unsteady(c)) {
        return ADDRESS_UNSTEADY;
    }
    if (seen == ADDRESS_NONE || seen == ADDRESS_HELD || seen == ADDRESS_BORROWED) {
        return seen;
    }
    if (superseded_now(c)) { /* a machine that answers for it belongs to the other cluster */
        return seen == ADDRESS_GONE ? ADDRESS_GONE : ADDRESS_UNKNOWN;
    }
    bool contact =
        cluster_now(c) - state_contact_ms(c) < timing_ms(TIMING_CONTACT_LOST, c->o.election_ms);
    return contact ? reported_by_holder(c) : seen;
}

void endpoint_put_address(struct cluster *c, json_t *record, const struct host *holder)
{
    const char *url = endpoint_url(c->o.endpoint);
    if (url[0] != '\0') {
        json_set_str(record, "address", url);
    } else if (holder != NULL && json_str_or(record, "address", "")[0] != '\0') {
        json_set_str(record, "address", holder->api_url);
    }
}

bool endpoint_stops_soon(struct cluster *c, uint64_t host)
{
    return health_fresh(c, host) && health_report(c, host)->stops_soon;
}

void endpoint_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    hosts_each(host, hosts) {
        const json_t *reported = host->report.endpoint;
        const char *text = json_str(reported, "text"), *hook = json_str(reported, "hook");
        const char *name = host->name;
        if (host->role != HOST_IMAGE || !json_is_object(reported)) {
            continue;
        }
        bool unsteady = host->id == lease_holder(c) && json_bool(reported, "unsteady", false);
        if (text == NULL && (unsteady || lease_delay_mostly_gaps(c, host->id))) {
            text = "reliably, because the renewals of its lease take too long: look for a slow "
                   "network or an overloaded host";
        }
        if (text != NULL) {
            warning_add(
                list,
                (struct warning){.code = WARNING_VIRTUAL_IP_FAILS, .host = name, .detail = text},
                "host %s cannot take the virtual IP %s", name, text);
        }
        if (hook != NULL) {
            warning_add_detail(list, (struct warning){.code = WARNING_ENDPOINT_HOOK_FAILS,
                                                      .host = name,
                                                      .detail = hook});
        }
    }
}
