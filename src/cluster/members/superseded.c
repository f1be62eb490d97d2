/* The only voter of two hosts dies, and the other one takes over. When the first one returns, it
 * has a quorum by itself. If it also has changes that the other one lacks, it must not rejoin,
 * because that would discard them. But the operator has chosen the other host, and clients have
 * used it since. If this host took the virtual IP or the catalog's endpoint at the other one's next
 * restart, they would lose their new images.
 *
 * So this host keeps its data and answers on its local socket, but is never the admin endpoint. It
 * turns users and caches away, and its backups count as stale. The note of that is in the vote
 * record, which can be written on a full disk, goes with the log that it is about, and keeps older
 * releases from starting. It ends in these ways:
 *
 *   this host rejoins, or is reset        it gets a new vote record
 *   it takes over, or is recovered        a new generation begins without the note
 *   the other host joins, or is removed   the note only keeps which takeover it was, because
 *                                         further hosts of that generation may tell of it again
 *   the other host is heard again         its disk has gone back to before the takeover
 *
 * If this host takes over in turn, its new generation overrides the other one. So does the removal
 * or the replacement of the other host (override.c). That host is then superseded when it hears of
 * it, unless further hosts have joined it.
 *
 * Invariant: while the note stands, this host renews no lease and borrows no address. */
#include "tessera/cluster/superseded.h"

#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/lease.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair_private.h"
#include "cluster/probes/belonging.h"
#include "cluster/report.h"
#include "cluster/send.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/cluster/override.h"
#include "tessera/consensus/contact.h"
#include "tessera/consensus/timing.h"
#include "tessera/model/warning.h"

enum { MEET_REMOVED_EVERY_MS = 4000 };

/* A member whose messages arrive is in this generation. */
static bool is_heard(struct cluster *c, uint64_t member)
{
    return consensus_hears(c->o.consensus, member, timing_ms(TIMING_HEARD, c->o.election_ms));
}

static struct consensus_pair facts_of(struct cluster *c)
{
    struct consensus_pair now;
    consensus_pair(c->o.consensus, &now);
    return now;
}

/* The store may lag behind after a start, so a record that is missing or older proves nothing. */
static bool has_joined_or_left(struct cluster *c, uint64_t member)
{
    json_auto_t *record = NULL;
    if (hosts_read_one(c, raft_id_host(member), &record) != 0) {
        return false;
    }
    struct host host = host_decode(record);
    return belonging_has_ended(&host, member);
}

void superseded_dismiss(struct cluster *c, const struct generation *fork)
{
    if (!superseded_now(c) || facts_of(c).takeover == generation_number(fork)) {
        consensus_note_superseded(c->o.consensus, 0, generation_number(fork));
    }
}

bool superseded_has_dismissed(struct cluster *c, const struct generation *fork)
{
    struct consensus_pair now = facts_of(c);
    return now.superseded_by == 0 && now.takeover == generation_number(fork);
}

uint64_t superseded_partner(struct cluster *c, const struct generation *fork)
{
    struct consensus_pair now = facts_of(c);
    if (now.other == 0 || superseded_has_dismissed(c, fork) || has_joined_or_left(c, now.other) ||
        is_heard(c, now.other)) {
        return 0;
    }
    return now.other;
}

/* Whether the group has no member but this host, and perhaps @host without a vote. */
static bool is_alone_but_for(struct cluster *c, uint64_t host)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    bool alone = true;
    for (unsigned i = 0; i < st->member_count; i++) {
        const struct consensus_member *m = &st->members[i];
        alone = alone &&
                (m->id == st->self || (raft_id_host(m->id) == host && m->role != CONSENSUS_VOTER));
    }
    free(st);
    return alone;
}

uint64_t superseded_overrider(struct cluster *c, const struct generation *fork)
{
    struct consensus_pair now = facts_of(c);
    json_auto_t *record = NULL;
    if (now.takeover == generation_number(fork)) {
        return now.superseded_by;
    }
    if (!is_alone_but_for(c, fork->host) || hosts_read_one(c, fork->host, &record) != 0) {
        return 0;
    }
    /* A removal from before the takeover must not end the note at once. So the note then names the
     * incarnation with which that host would join again. */
    struct host host = host_decode(record);
    return host.state == HOST_LEFT ? host.raft_id + 1 : host.left_behind ? host.raft_id : 0;
}

void superseded_begin(struct cluster *c, uint64_t by, const struct generation *fork)
{
    struct consensus_pair now = facts_of(c);
    if (now.superseded_by == by && now.takeover == generation_number(fork)) {
        return;
    }
    log_warn("cluster", "the other host has taken over, so this host gives up the admin endpoint");
    consensus_note_superseded(c->o.consensus, by, generation_number(fork));
    atomic_store(&c->pair->superseded, true);
    lease_renew(c); /* it gives the lease back, and ends a loan */
    report_send(c);
}

bool superseded_now(struct cluster *c)
{
    return facts_of(c).superseded_by != 0;
}

/* From now on this host ignores the generation with the number @dismissed, unless that is 0. */
static void end_note(struct cluster *c, uint64_t dismissed, const char *why)
{
    log_info("cluster", "this host may be the admin endpoint again, because the other one %s", why);
    consensus_note_superseded(c->o.consensus, 0, dismissed);
    report_send(c);
}

static void choice_recorded(struct cluster *c, void *arg, int status, json_t *result,
                            const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err; /* the next tick reads the store */
    c->pair->records_choice = false;
}

/* The note is all that knows the other generation, so it stays until the log has the choice. */
static void settle(struct cluster *c, const struct consensus_pair *now)
{
    struct generation choice;
    if (c->closing || c->pair->records_choice || override_read_choice(c, &choice) != 0) {
        return;
    }
    if (choice.overrides == now->takeover) {
        end_note(c, now->takeover, "has joined it or was removed");
        return;
    }
    c->pair->records_choice = true;
    cluster_submit(c, override_command(c, raft_id_host(now->superseded_by), now->takeover),
                   choice_recorded, NULL);
}

static void meet_overridden(struct cluster *c)
{
    if (cluster_now(c) - c->pair->met_removed_ms >= MEET_REMOVED_EVERY_MS) {
        c->pair->met_removed_ms = cluster_now(c);
        override_meet_removed(c, override_last_host(c));
    }
}

void superseded_tick(struct cluster *c)
{
    struct consensus_pair now = facts_of(c);
    if (now.superseded_by == 0) {
        meet_overridden(c);
    } else if (has_joined_or_left(c, now.superseded_by)) {
        settle(c, &now);
    } else if (is_heard(c, now.superseded_by)) {
        end_note(c, 0, "is back in its generation");
    } else { /* only that host's own address can tell whether a clone has spoken for it */
        override_meet_removed(c, raft_id_host(now.superseded_by));
    }
    atomic_store(&c->pair->superseded, superseded_now(c));
}

void superseded_note_join(struct cluster *c, const struct host *known, json_t *notes)
{
    uint64_t by = raft_id_host(facts_of(c).superseded_by);
    if (by != 0 && (known == NULL || known->id != by)) {
        (void)json_array_append_new(
            notes, json_string("This host has joined a superseded one, and may take the clients' "
                               "address from the host that took over. If that host is lost, remove "
                               "it. Otherwise stop this one now, and see docs/two-hosts.md."));
    }
}

/* A reset is only safe while the other side is known to serve. */
static json_t *advise_leaving(const char *other, bool serves)
{
    if (!serves) {
        return json_sprintf(
            "Host %s does not serve as far as this host can tell, so keep this host's "
            "data. Bring that host back, and the status says how to go on.",
            other);
    }
    return json_sprintf(
        "Copy what only this host has: see docs/restore.md. Then run `tessera host reset` here, "
        "and `tessera cluster join TOKEN` with a token of host %s.",
        other);
}

/* Only one of exactly two hosts can take over. Others may have joined this one since, or it may
 * have removed the other one before. */
static json_t *advise(struct cluster *c, const char *other, bool serves)
{
    struct consensus_pair now = facts_of(c);
    json_auto_t *leaving = tsr_need(advise_leaving(other, serves));
    if (now.other == now.superseded_by) {
        return json_sprintf(
            "%s To serve clients from this host instead, copy the new images of host %s, reset "
            "that host, and let it join this one. If it is lost, switch it off, and remove it or "
            "run "
            "`tessera cluster takeover --accept-loss` here. Either way, caches that have followed "
            "it must be reset and join again. Until you have chosen, add no other host to this "
            "one, "
            "because it could take the virtual IP.",
            json_string_value(leaving), other);
    }
    if (is_alone_but_for(c, 0)) {
        return json_sprintf("%s To serve clients from this host instead, switch host %s off, and "
                            "recover this one: see docs/recovery.md.",
                            json_string_value(leaving), other);
    }
    return json_sprintf(
        "Decide which cluster to keep: see docs/restore.md. This host can be "
        "the admin endpoint again when host %s has joined it, or is removed. "
        "Until then, the hosts that have joined this one may take the clients' address.",
        other);
}

json_t *superseded_warn(struct cluster *c, json_t *warnings, const char *heard, bool serves)
{
    struct consensus_pair now = facts_of(c);
    hosts_auto_t *hosts = hosts_read_names(c);
    const char *own = hosts_name(hosts, c->o.self);
    json_auto_t *record = NULL; /* that host may have been removed */
    bool known = hosts_read_one(c, raft_id_host(now.superseded_by), &record) == 0;
    const char *other = known ? host_decode(record).name : "?";
    struct warning w = {.code = WARNING_GENERATION_SPLIT, .host = own, .reason = "superseded"};
    json_t *warning = warning_add(
        warnings, w, "host %s has taken over, so host %s stays off the admin endpoint%s: %s", other,
        own, endpoint_seen(c->o.endpoint) != ADDRESS_NONE ? " and the virtual IP" : "",
        heard != NULL ? heard : "it may have changes that the other one lacks, and keeps its data");
    (void)json_object_set_new(warning, "remedy", advise(c, other, serves));
    (void)json_set_bool(warning, "other_serves", serves);
    return warning;
}
