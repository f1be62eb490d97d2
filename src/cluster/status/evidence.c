/* A yes of the status needs a recent success on the path that a client's request takes
 * (docs/adr/0024-a-yes-needs-a-success.md). The hosts collect these successes, each for the steps
 * that begin at itself: data_path.c, reach.c, the writes to its disks, and the checks of tokens
 * with Keystone. This file puts the steps together.
 *
 * A request begins at an entry host. That is the holder of the virtual IP, or without one any image
 * host that is up. An action is proven if it works from all entry hosts, and partly proven if it
 * works from some. */
#include "cluster/status/evidence.h"

#include "cluster/fitness/flaws.h"
#include "cluster/lease.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/data_path.h"
#include "cluster/report.h"
#include "cluster/state.h"
#include "tessera/model/warning.h"
#include "tessera/cluster/tolerance.h"

/* --- the address ---------------------------------------------------------------------------- */

/* NULL: there is no virtual IP, or no host is known to have it. */
static const struct host *holder_of(struct cluster *c, const struct hosts *hosts,
                                    enum address_state address)
{
    if (address == ADDRESS_HELD || address == ADDRESS_BORROWED) {
        return hosts_by_id(hosts, c->o.self);
    }
    bool is_known = address == ADDRESS_ELSEWHERE || address == ADDRESS_UNSTEADY;
    return is_known ? hosts_by_id(hosts, lease_holder(c)) : NULL;
}

static const char *unreached_remedy(struct cluster *c, const struct hosts *hosts,
                                    const struct host *holder)
{
    bool alone = holder->id == c->o.self;
    hosts_each(other, hosts) { /* the address could move there */
        bool is_up = other != holder && other->role == HOST_IMAGE && other->state == HOST_UP;
        alone = alone && !(is_up && state_ready(c));
    }
    if (alone && api_reached_took_over_behind_firewall(c)) {
        return "This host's own firewall keeps it from the other host's data port, and may shut "
               "clients out too. Open the ports in docs/network.md.";
    }
    if (alone && client_network_seems_lost(c)) {
        return "No machine on the clients' network answers this host. Check its VLAN, or bring "
               "another image host back.";
    }
    return "Check the clients' network at each host, because the fault may be at either end. If it "
           "is at this one, run `tessera admin-endpoint move`.";
}

void evidence_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    const struct host *holder = hosts_by_id(hosts, lease_holder(c));
    if (endpoint_seen(c->o.endpoint) == ADDRESS_NONE || holder == NULL ||
        (flaws_shown(holder) & (FLAW_DOWN | FLAW_NO_ADDRESS | FLAW_UNREACHABLE)) != 0 ||
        !api_reached_by_nobody(c, hosts, holder->id)) {
        return;
    }
    json_t *warning = warning_add(
        list,
        (struct warning){.code = WARNING_API_UNREACHABLE, .host = holder->name, .reason = "holder"},
        "host %s has the virtual IP, but no other host can connect to its API, and no client has "
        "lately",
        holder->name);
    json_set_str(warning, "remedy", unreached_remedy(c, hosts, holder));
}

/* --- from one entry host -------------------------------------------------------------------- */

/* The hosts with which @entry exchanges image data, as a set of @t. It is one of them. */
static uint64_t reached_from(struct cluster *c, const struct host *entry, const struct tolerance *t)
{
    uint64_t reached = 0;
    for (size_t i = 0; i < t->count; i++) {
        if (t->hosts[i].id == entry->id || data_path_works(c, entry, t->hosts[i].id)) {
            reached |= host_set_of(i);
        }
    }
    return reached;
}

/* Images that no host serves are a known cause, and are not counted here. */
static bool reaches_all_images(const struct tolerance *t, uint64_t reached)
{
    for (size_t i = 0; i < t->group_count; i++) {
        uint64_t holders = t->groups[i].whole & t->serving;
        if (t->groups[i].count > 0 && holders != 0 && (holders & reached) == 0) {
            return false;
        }
    }
    return true;
}

/* The same holds for hosts that are down or full: only those count that would take an upload at
 * @entry. A skipped host counts for its own uploads, and for no others. */
static bool reaches_enough_hosts(struct cluster *c, const struct host *entry,
                                 const struct tolerance *t, uint64_t reached, size_t needed)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(c->o.load, hosts), able = 0, missed = 0;
    uint64_t skipped = entry->id != c->o.self
                           ? tolerance_flawed(t, FLAW_SKIPPED) & tolerance_host(t, c->o.self)
                           : 0;
    for (size_t i = 0; i < count; i++) {
        struct placement_host *h = &hosts[i];
        uint64_t member = tolerance_host(t, h->id) & ~skipped;
        if (h->id == entry->id) {
            h->flaws &= ~(unsigned)FLAW_SKIPPED;
        }
        if (member != 0 && placement_receives(h) && placement_has_room(h, 1)) {
            able++;
            missed += (reached & member) == 0;
        }
    }
    return missed == 0 || able - missed >= needed;
}

/* A firewall may drop new connections and keep the open ones. An upload then works, unless it needs
 * a new one. Only @entry itself knows that. */
static bool has_open_connections(struct cluster *c, const struct host *entry,
                                 const struct tolerance *t, uint64_t reached, size_t needed)
{
    for (size_t i = 0; i < t->count; i++) {
        reached |= data_path_answers(c, t->hosts[i].id) ? host_set_of(i) : 0;
    }
    return entry->id == c->o.self && reaches_enough_hosts(c, entry, t, reached, needed);
}

/* --- from all of them ----------------------------------------------------------------------- */

static enum service_level level_of(unsigned failing, unsigned entries)
{
    return failing == 0 ? SERVICE_YES : failing < entries ? SERVICE_PARTLY : SERVICE_NO;
}

/* This host answers the question, so it is up even if the others have recorded it as down. */
static bool is_entry(struct cluster *c, const struct host *host, const struct host *holder)
{
    if (holder != NULL) {
        return host == holder;
    }
    return host->role == HOST_IMAGE && (host->state == HOST_UP || host->id == c->o.self);
}

/* The voters that are up may be a majority only with those that would never store an entry. */
static bool majority_hangs(const struct tolerance *t)
{
    uint64_t hung = tolerance_flawed(t, FLAW_SYSTEM_DISK_HANGS);
    uint64_t up = t->voters & t->up;
    return (up & hung) != 0 && host_set_size(up & ~hung) <= host_set_size(t->voters) / 2;
}

void evidence_read(struct cluster *c, const struct hosts *hosts, const struct tolerance *t,
                   const json_t *warnings, size_t needed, struct service_facts *facts)
{
    const struct host *holder = holder_of(c, hosts, facts->address);
    unsigned entries = 0, no_logins = 0, no_uploads = 0, no_commits = 0, deaf = 0;
    bool all_images = true;
    hosts_each(host, hosts) {
        if (!is_entry(c, host, holder)) {
            continue;
        }
        uint64_t reached = reached_from(c, host, t);
        unsigned flaws = flaws_shown(host);
        entries++;
        /* The warnings of this host are newer than its report. */
        no_logins += host_report_warns_of_keystone(warnings, host->name);
        if (!reaches_enough_hosts(c, host, t, reached, needed)) {
            no_uploads++;
            facts->only_open_connections =
                facts->only_open_connections || has_open_connections(c, host, t, reached, needed);
        }
        all_images = all_images && reaches_all_images(t, reached);
        deaf += (flaws & FLAW_DEAF) != 0;
        no_commits += (flaws & FLAW_SYSTEM_DISK_HANGS) != 0;
        facts->hung_host_in_use = facts->hung_host_in_use || (flaws & FLAWS_DISK_HANGS) != 0;
    }
    facts->commits_hang = level_of(no_commits, entries) == SERVICE_NO || majority_hangs(t);
    facts->deaf_host_in_use = deaf > 0;
    facts->only_deaf_hosts = level_of(deaf, entries) == SERVICE_NO;
    facts->proven[SERVICE_LOGIN] = level_of(no_logins, entries);
    facts->proven[SERVICE_DOWNLOAD] = all_images ? SERVICE_YES : SERVICE_PARTLY;
    facts->proven[SERVICE_UPLOAD] = level_of(no_uploads, entries);
    /* Reports travel over the data port, so a host can lose them and keep its quorum. */
    facts->reports_outdated = report_unanswered_ms(c) >= c->o.down_ms;
    /* The hosts that have tried may be the ones that are cut off, so this is no certain no. */
    facts->proven[SERVICE_ADDRESS] = holder != NULL && api_reached_by_nobody(c, hosts, holder->id)
                                         ? SERVICE_PARTLY
                                         : SERVICE_YES;
}
