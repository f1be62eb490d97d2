/* Operators add and remove hosts by changing records in the log, but the consensus group has a list
 * of members of its own. This file makes that list follow the records. The leader adds hosts that
 * were recorded, promotes them while voters are needed, replaces a lost voter by a standby, and
 * removes hosts that left or came back under a new incarnation. It also takes over new addresses.
 *
 * The leader is in one of two states. While it is idle, each round asks voters.c for the next step,
 * and begins it. While a change runs, a round only checks whether a member that is to get a vote is
 * still alive.
 *
 * Invariant: one change runs at a time. Raft is only safe if each majority of the new members
 * overlaps with each majority of the old ones. */
#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/members/membership.h"
#include "cluster/members/pair.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/members/private.h"
#include "cluster/members/voters.h"
#include "cluster/placement/planner.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/base/str.h"
#include "tessera/consensus/addresses.h"

struct change {
    struct cluster *c;
    uint64_t id;
    const char *what;
};

struct membership {
    bool changing;      /* a change is with consensus, and has no outcome yet */
    uint64_t promoting; /* the member that gets a vote by that change; 0: none */
};

struct membership *membership_new(void)
{
    struct membership *membership = tsr_need(calloc(1, sizeof(*membership)));
    return membership;
}

bool membership_is_changing(struct cluster *c)
{
    return c->members->membership->changing;
}

static void changed(void *arg, int status)
{
    struct change *ch = arg;
    struct cluster *c = ch->c;
    tsr_assert(membership_is_changing(c));
    log_write(status == 0 ? LOG_INFO : LOG_WARN, "cluster",
              "member %s host=%llu incarnation=%llu status=%s", ch->what,
              (unsigned long long)raft_id_host(ch->id),
              (unsigned long long)raft_id_incarnation(ch->id),
              status == 0 ? "done" : err_name(status));
    c->members->membership->changing = false;
    c->members->membership->promoting = 0;
    free(ch);
    planner_want(c); /* the number of hosts for images has changed */
    cluster_kick(c);
    cluster_unpend(c);
}

static struct change *change_new(struct cluster *c, uint64_t id, const char *what)
{
    struct membership *membership = c->members->membership;
    tsr_assert(!membership->changing); /* one change at a time */
    struct change *ch = tsr_need(malloc(sizeof(*ch)));
    *ch = (struct change){c, id, what};
    membership->changing = true;
    cluster_pend(c);
    return ch;
}

/* Consensus has been asked for the change, and @rv is its answer. If it has refused, it will not
 * call back, so the change ends here. */
static void change_begun(struct change *ch, int rv)
{
    if (rv != 0) {
        ch->c->members->membership->changing = false;
        cluster_unpend(ch->c);
        free(ch);
    }
}

/* Returns the index of the first record in the same zone. */
static unsigned zone_of(const struct hosts *hosts, const char *zone)
{
    unsigned i = 0;
    while (i < hosts->record_count && strcmp(hosts->records[i].zone, zone) != 0) {
        i++;
    }
    return i;
}

size_t members_view(struct cluster *c, const struct consensus_status *st, const struct hosts *hosts,
                    struct voters_member out[MEMBERS_MAX])
{
    for (unsigned i = 0; i < st->member_count; i++) {
        uint64_t id = st->members[i].id;
        const struct host *host = hosts_by_raft_id(hosts, id);
        struct host_seen *seen = health_seen(c, raft_id_host(id));
        bool self = id == st->self, fresh = host != NULL && health_fresh(c, raft_id_host(id));
        bool down = host != NULL && host->state == HOST_DOWN;
        bool early = host != NULL && health_awaited(c, raft_id_host(id)) && host->state == HOST_UP;
        out[i] = (struct voters_member){
            .id = id,
            .role = st->members[i].role,
            .self = self,
            .recorded = host != NULL,
            .image = host != NULL && host->role == HOST_IMAGE,
            .fresh = fresh,
            .may_go_away = host != NULL && (host->in_maintenance || host->leaving),
            .zone = zone_of(hosts, host != NULL ? host->zone : ""),
            .likely = (fresh || early) && !health_stops(c, raft_id_host(id)),
            .lost =
                !self && down && seen != NULL && leading_silence_ms(c, seen) > c->o.repair_after_ms,
        };
    }
    return st->member_count;
}

/* Adds a host that is recorded but that the group does not know, without a vote. */
static bool add_one(struct cluster *c, const struct voters_member *members, size_t count,
                    const struct hosts *hosts)
{
    hosts_each(h, hosts) {
        uint64_t id = h->raft_id;
        size_t m = 0;
        while (m < count && members[m].id != id) {
            m++;
        }
        if (id == 0 || h->raft_address[0] == '\0' || m < count) {
            continue;
        }
        struct change *ch = change_new(c, id, "added");
        int rv = consensus_member_add(c->o.consensus, id, h->raft_address, changed, ch);
        change_begun(ch, rv);
        if (rv == 0) {
            return true;
        }
    }
    return false;
}

/* A host's old address is free for another one only when the group has the new one. Changes @st. */
static void move_members(struct cluster *c, struct consensus_status *st, const struct hosts *hosts)
{
    uint64_t moved = 0;
    for (unsigned i = 0; i < st->member_count; i++) {
        struct consensus_member *m = &st->members[i];
        const struct host *host = hosts_by_raft_id(hosts, m->id);
        if (host != NULL && strlen(host->raft_address) < sizeof(m->address) &&
            strcmp(host->raft_address, m->address) != 0) {
            (void)str_copy(m->address, sizeof(m->address), host->raft_address);
            moved = m->id;
        }
    }
    if (moved != 0) {
        struct change *ch = change_new(c, moved, "moved");
        change_begun(ch, consensus_member_addresses(c->o.consensus, st->members, st->member_count,
                                                    changed, ch));
    }
}

static void take(struct cluster *c, struct voters_change change)
{
    static const char *const names[] = {"", "removed", "promoted", "demoted"};
    if (change.step == VOTERS_NOTHING) {
        return;
    }
    struct change *ch = change_new(c, change.id, names[change.step]);
    int rv = change.step == VOTERS_REMOVE
                 ? consensus_member_remove(c->o.consensus, change.id, changed, ch)
                 : consensus_member_role(c->o.consensus, change.id,
                                         change.step == VOTERS_PROMOTE ? CONSENSUS_VOTER
                                                                       : CONSENSUS_STANDBY,
                                         changed, ch);
    change_begun(ch, rv);
    c->members->membership->promoting = rv == 0 && change.step == VOTERS_PROMOTE ? change.id : 0;
}

/* A host that dies or leaves before it has caught up must not hold up the changes after its own. */
static void check_promotion(struct cluster *c)
{
    struct membership *membership = c->members->membership;
    if (membership->promoting == 0) {
        return;
    }
    hosts_auto_t *hosts = NULL;
    bool gone =
        hosts_read(c, &hosts) == 0 && hosts_by_raft_id(hosts, membership->promoting) == NULL;
    if (gone || !health_fresh(c, raft_id_host(membership->promoting))) {
        consensus_member_give_up(c->o.consensus, membership->promoting);
    }
}

void members_duty(struct cluster *c)
{
    if (c->members->membership->changing) {
        check_promotion(c);
        return;
    }
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0 || hosts->record_count == 0) { /* or it is not formed yet */
        return;
    }
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    struct voters_member *members = tsr_need(calloc(MEMBERS_MAX, sizeof(*members)));
    consensus_status(c->o.consensus, st);
    size_t count = members_view(c, st, hosts, members);
    struct voters_change change =
        pair_duty(c, hosts, voters_next(members, count, hosts_count(hosts)));
    if (change.step == VOTERS_REMOVE || !add_one(c, members, count, hosts)) {
        take(c, change);
    }
    if (!membership_is_changing(c) && !c->stopping) {
        move_members(c, st, hosts);
    }
    free(members);
    free(st);
}
