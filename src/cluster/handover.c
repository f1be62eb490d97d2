/* The leader checks whether another host should lead. That is so if its disk is full, if it is a
 * witness itself, if its log's disk is slow and another one's is not, or if it no longer belongs to
 * the cluster. It hands over to a voter that reported lately and has everything that is committed.
 * It looks for one in each round of duties, and pauses after a failed attempt, so that leadership
 * does not move back and forth.
 *
 * A host whose disk is full keeps leading while no majority of others has room. A new leader could
 * not even begin, and this one still tells all hosts why changes are refused.
 *
 * A host whose disk is slow keeps leading in the same case, as when it is one of two. Each change
 * would still wait for its disk, and so would the election. A disk that is frozen for a backup
 * would then leave the cluster without a leader, and get its host fenced. That is right only for a
 * disk that is stuck.
 *
 * A leader also hands over if it is cut off: most voters answer its heartbeats, but it cannot
 * exchange anything larger with them. It would otherwise record them all as down, and store new
 * images only on itself. If the whole network is at fault, the next leader finds the same. So each
 * host gives up for this reason only once in a while, and then judges the others as usual.
 *
 * So the leader is either watching, handing over, or pausing after an attempt.
 *
 * Invariant: at most one handover runs at a time, and none begins during a change of the
 * members. */
#include <stdlib.h>

#include "cluster/handover.h"
#include "cluster/handover_private.h"
#include "cluster/health.h"
#include "cluster/leading.h"
#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "cluster/members/membership.h"
#include "cluster/members/voters.h"
#include "cluster/probes/data_path.h"
#include "cluster/status/symptoms.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/contact.h"

enum {
    HANDOVER_PAUSE_MS = 5000,       /* after an attempt */
    HANDOVER_SLOW_PAUSE_MS = 30000, /* after an attempt because of a slow disk */
    SLOW_FOR_MS = 1000,             /* a disk that was slow only once does not count as slow */
    STUCK_MS = 60000,
    CUT_OFF_PAUSE_MS = 600000, /* after this host has handed over because it was cut off */
    CUT_OFF_TRIES_MS = 15000,  /* for so long beyond down_ms it tries to, and blames nobody else */
    /* how much slower it must be than the disk of the host that takes over */
    SLOWER_TIMES = 4,
};

struct handover *handover_new(void)
{
    struct handover *handover = tsr_need(calloc(1, sizeof(*handover)));
    return handover;
}

static uint64_t sync_ms_of(struct cluster *c, uint64_t host)
{
    return (uint64_t)health_report(c, host)->sync_ms;
}

/* Whether that voter answers heartbeats, while reports or data do not get through. The voters fall
 * silent a moment apart, and all must count before the first one would be recorded as down. */
static bool only_votes(struct cluster *c, uint64_t member)
{
    uint64_t id = raft_id_host(member);
    const struct host_seen *seen = health_seen(c, id);
    if (seen == NULL || health_stops(c, id) ||
        !consensus_hears(c->o.consensus, member, c->o.suspect_ms)) {
        return false;
    }
    uint64_t silence_ms = leading_silence_ms(c, seen);
    return silence_ms <= c->o.down_ms + CUT_OFF_TRIES_MS &&
           (silence_ms > c->o.down_ms / 4 * 3 || data_path_fails(c, id));
}

static bool is_cut_off(struct cluster *c, const struct consensus_status *st)
{
    unsigned voters = 0, unreached = 0;
    for (unsigned i = 0; i < st->member_count; i++) {
        if (st->members[i].role == CONSENSUS_VOTER) {
            voters++;
            unreached += st->members[i].id != st->self && only_votes(c, st->members[i].id);
        }
    }
    return unreached > voters / 2 && cluster_now(c) >= c->handover->cut_off_next_ms;
}

bool handover_is_cut_off(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    bool cut_off = is_cut_off(c, st);
    free(st);
    return cut_off;
}

/* Whether a new leader could begin. It needs a majority that accepts its first entry. */
static bool majority_has_room(struct cluster *c, const struct voters_member *members, size_t count)
{
    size_t voters = 0, with_room = 0;
    for (size_t i = 0; i < count; i++) {
        if (members[i].role == CONSENSUS_VOTER) {
            voters++;
            with_room += members[i].fresh && !members[i].self &&
                         !health_cannot(c, raft_id_host(members[i].id)).commit;
        }
    }
    return with_room > voters / 2;
}

/* Chooses the voter to take over: a healthy image host that has every committed entry, and of those
 * the one with the longest log. Returns 0 if there is none. If the reason is a slow disk,
 * @faster_ms is how long this host's log writes take, and the successor must be SLOWER_TIMES as
 * fast. */
static uint64_t successor(struct cluster *c, const struct consensus_status *st,
                          const struct voters_member *members, size_t count, uint64_t faster_ms)
{
    uint64_t best = 0, best_index = 0;
    for (size_t i = 0; i < count; i++) {
        const struct voters_member *m = &members[i];
        bool runs = m->fresh || (c->handover->cut_off && only_votes(c, m->id));
        if (m->self || !m->recorded || !runs || !m->image || m->role != CONSENSUS_VOTER ||
            st->match[i] < st->commit_index) {
            continue;
        }
        if (faster_ms > 0 && sync_ms_of(c, raft_id_host(m->id)) * SLOWER_TIMES > faster_ms) {
            continue;
        }
        if (health_report(c, raft_id_host(m->id))->stopping ||
            health_cannot(c, raft_id_host(m->id)).commit) {
            continue;
        }
        if (best == 0 || st->match[i] > best_index) {
            best = m->id;
            best_index = st->match[i];
        }
    }
    return best;
}

static void handed_over(void *arg, int status)
{
    struct cluster *c = arg;
    if (status != 0) {
        log_warn("cluster", "leadership did not move code=%s", err_name(status));
    }
    if (status == 0 && c->handover->cut_off) {
        c->handover->cut_off_next_ms = cluster_now(c) + CUT_OFF_PAUSE_MS;
    }
    c->handover->running = false;
    cluster_unpend(c);
}

static void hand_over(struct cluster *c, uint64_t to, const char *why)
{
    struct handover *handover = c->handover;
    tsr_assert(!handover->running && to != 0);
    tsr_assert(!membership_is_changing(c));
    handover->running = true;
    cluster_pend(c);
    if (consensus_transfer(c->o.consensus, to, handed_over, c) != 0) {
        handover->running = false;
        cluster_unpend(c);
        return;
    }
    log_info("cluster", "leadership moved to host %llu: %s", (unsigned long long)raft_id_host(to),
             why);
}

void handover_duty(struct cluster *c, const struct consensus_status *st,
                   const struct voters_member *members, size_t count, const struct hosts *hosts)
{
    struct handover *handover = c->handover;
    uint64_t now = cluster_now(c), own_ms = sync_ms_of(c, c->o.self);
    const struct host *self = hosts_by_raft_id(hosts, st->self);
    const char *why = NULL;
    bool slow = false;
    handover->slow_since_ms = own_ms < SYNC_SLOW_MS          ? 0
                              : handover->slow_since_ms != 0 ? handover->slow_since_ms
                                                             : now;
    if (handover->running || membership_is_changing(c) || now < handover->next_ms) {
        return;
    }
    handover->cut_off = is_cut_off(c, st);
    if (handover->cut_off) {
        why = "this host cannot exchange data with most voters";
    } else if (st->log_full || st->store_full) {
        why = majority_has_room(c, members, count) ? "this host's disk is full" : NULL;
    } else if (self == NULL) {
        why = "this host was removed";
    } else if (self->role != HOST_IMAGE) {
        why = "this host is a witness";
    } else if (handover->slow_since_ms != 0 && now - handover->slow_since_ms >= SLOW_FOR_MS) {
        bool helps = majority_has_room(c, members, count) || own_ms >= STUCK_MS;
        why = helps ? "the disk of this host's log is slow" : NULL;
        slow = true;
    }
    uint64_t to = why != NULL ? successor(c, st, members, count, slow ? own_ms : 0) : 0;
    if (to != 0) {
        handover->next_ms = now + (slow ? HANDOVER_SLOW_PAUSE_MS : HANDOVER_PAUSE_MS);
        hand_over(c, to, why);
    }
}

void handover_on_leader(struct cluster *c)
{
    c->handover->next_ms = 0;
}
