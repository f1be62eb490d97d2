/* The only voter of two hosts dies, and the other one takes over. When the first one returns, it
 * has a quorum by itself. If it also has changes that the other one lacks, it must not rejoin,
 * because that would discard them. But the operator has chosen the other host, and clients have
 * used it since. If this host took the virtual IP or the catalog's endpoint at the other one's next
 * restart, they would lose their new images.
 *
 * So this host keeps its data and answers at its own address, but is never the admin endpoint. It
 * turns caches away, and its backups count as stale. The note of that is in the vote record, which
 * can be written on a full disk, goes with the log that it is about, and keeps older releases from
 * starting. It ends in these ways:
 *
 *   this host rejoins, or is reset        it gets a new vote record
 *   it takes over, or is recovered        a new generation begins without the note
 *   the other host joins, or is removed   the note only keeps which takeover it was, because
 *                                         further hosts of that generation may tell of it again
 *   the other host is heard again         its disk has gone back to before the takeover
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
#include "tessera/base/log.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/contact.h"
#include "tessera/model/warning.h"

enum {
    HEARD_MS = 1000, /* a member that was heard within this time is in this generation */
    ID_DIGITS = 16,
};

/* Ids are random, so their first 64 bits tell them apart. */
static uint64_t number_of(const struct generation *fork)
{
    char digits[ID_DIGITS + 1] = "";
    for (size_t i = 0; i < ID_DIGITS && fork->id[i] != '\0'; i++) {
        digits[i] = fork->id[i];
    }
    return strtoull(digits, NULL, 16) | 1;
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

uint64_t superseded_partner(struct cluster *c, const struct generation *fork)
{
    struct consensus_pair now = facts_of(c);
    bool settled = now.superseded_by == 0 && now.takeover == number_of(fork);
    if (now.other == 0 || settled || has_joined_or_left(c, now.other) ||
        consensus_hears(c->o.consensus, now.other, HEARD_MS)) {
        return 0;
    }
    return raft_id_host(now.other);
}

void superseded_begin(struct cluster *c, const struct generation *fork)
{
    struct consensus_pair now = facts_of(c);
    if (now.superseded_by == now.other && now.takeover == number_of(fork)) {
        return;
    }
    log_warn("cluster", "the other host has taken over, so this host gives up the admin endpoint");
    consensus_note_superseded(c->o.consensus, now.other, number_of(fork));
    atomic_store(&c->pair->superseded, true);
    lease_renew(c); /* it gives the lease back, and ends a loan */
    report_send(c);
}

bool superseded_now(struct cluster *c)
{
    return facts_of(c).superseded_by != 0;
}

void superseded_tick(struct cluster *c)
{
    struct consensus_pair now = facts_of(c);
    atomic_store(&c->pair->superseded, now.superseded_by != 0);
    if (now.superseded_by == 0) {
        return;
    }
    bool settled = has_joined_or_left(c, now.superseded_by);
    if (settled || consensus_hears(c->o.consensus, now.superseded_by, HEARD_MS)) {
        log_info("cluster", "this host may be the admin endpoint again, because the other one %s",
                 settled ? "has joined it or was removed" : "is back in its generation");
        consensus_note_superseded(c->o.consensus, 0, settled ? now.takeover : 0);
        report_send(c);
    }
}

/* Only one of exactly two hosts can take over, and others may have joined this one since. */
static json_t *advise(const char *other, bool can_take_over)
{
    if (!can_take_over) {
        return json_sprintf("Decide which cluster to keep: see docs/restore.md. This host can be "
                            "the admin endpoint again when host %s has joined it, or is removed.",
                            other);
    }
    return json_sprintf(
        "Copy what only this host has: see docs/restore.md. Then run `tessera host reset` here, "
        "and `tessera cluster join TOKEN` with a token of host %s. To serve clients from this host "
        "instead, switch host %s off, and run `tessera cluster takeover --accept-loss` here.",
        other, other);
}

json_t *superseded_warn(struct cluster *c, json_t *warnings, const char *heard)
{
    struct consensus_pair now = facts_of(c);
    hosts_auto_t *hosts = hosts_read_names(c);
    const char *own = hosts_name(hosts, c->o.self);
    const char *other = hosts_name(hosts, raft_id_host(now.superseded_by));
    struct warning w = {.code = WARNING_GENERATION_SPLIT, .host = own, .reason = "superseded"};
    json_t *warning = warning_add(
        warnings, w, "host %s has taken over, so host %s stays off the admin endpoint%s: %s", other,
        own, endpoint_seen(c->o.endpoint) != ADDRESS_NONE ? " and the virtual IP" : "",
        heard != NULL ? heard : "it may have changes that the other one lacks, and keeps its data");
    (void)json_object_set_new(warning, "remedy", advise(other, now.other != 0));
    return warning;
}
