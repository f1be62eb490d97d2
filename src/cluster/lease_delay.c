/* A renewal goes from the holder to the leader, from there to a majority, and all the way back. If
 * that takes too long, the lease ends before each answer arrives. The leader still sees a holder
 * that renews, so the holder reports these gaps.
 *
 * A holder that stalls now and then has gaps too. Its clients only wait, whereas a move would cut
 * their transfers. So the status shows any series of gaps, but they count against the holder only
 * while they take more than half of the time.
 *
 * Neither holder nor leader can tell whose link is slow. So each host pings the voters, and reports
 * how soon a majority has answered. One slow link raises only the figure of its own host. A delay
 * that all hosts share raises all figures, and then no host counts as delayed. Two voters have
 * nobody to be compared with, but their holder extends its lease by itself.
 *
 * Invariant: a host's figure comes only from answers, so silence never counts as a delay. */
#include "cluster/lease_delay.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/lease_private.h"
#include "cluster/send.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/contact.h"

enum {
    PING_EVERY_MS = 1000,
    PING_TIMEOUT_MS = 5000,
    SLOW_LEADER_MS = 250,  /* each renewal and each read crosses its link two or three times */
    SLOW_HOLDER_MS = 1000, /* a little more, and its renewals would be too late */
    SLOWER_TIMES = 2,
    /* Gaps are a series if they come at least this often, and have done so for this long. */
    SERIES_MS = 5000,
    /* Gaps take most of the time when they exceed the time between them by this much. */
    EXCESS_MS = LEASE_STALL_MS + LEASE_RENEW_MS,
};

_Static_assert((int)SLOW_HOLDER_MS < (int)LEASE_ANSWER_MS, "a delay is found before it costs gaps");

static const char round_trip_key[] = "round_trip_ms";
static const char gaps_key[] = "lease_gaps";

/* --- the round trip to a majority ----------------------------------------------------------- */

struct pings {
    uint64_t sent_ms;
    unsigned open, answers, majority;
};

static void ping_ended(struct cluster *c, void *arg, int status, json_t *result)
{
    struct pings *pings = arg;
    (void)result;
    if (status == 0 && ++pings->answers == pings->majority) {
        c->lease->measured_ms = cluster_now(c);
        c->lease->round_trip_ms = c->lease->measured_ms - pings->sent_ms;
    }
    if (--pings->open == 0) {
        free(pings);
    }
}

void lease_delay_measure(struct cluster *c)
{
    uint64_t now = cluster_now(c), others[MEMBERS_MAX];
    if (c->stopping || now - c->lease->pinged_ms < PING_EVERY_MS) {
        return;
    }
    c->lease->pinged_ms = now;
    unsigned voters = 0, count = 0;
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    for (const struct consensus_member *m = st->members; m < st->members + st->member_count; m++) {
        voters += m->role == CONSENSUS_VOTER;
        if (m->role == CONSENSUS_VOTER && raft_id_host(m->id) != c->o.self) {
            others[count++] = raft_id_host(m->id);
        }
    }
    free(st);
    if (voters < 3 || count == 0) {
        return;
    }
    struct pings *pings = tsr_need(malloc(sizeof(*pings)));
    *pings = (struct pings){
        .sent_ms = now, .open = count, .answers = voters - count, .majority = voters / 2 + 1};
    for (unsigned i = 0; i < count; i++) {
        cluster_peer(c, others[i], PEER_PING, json_object(), PING_TIMEOUT_MS, ping_ended, pings);
    }
}

/* --- gaps in the lease ---------------------------------------------------------------------- */

static bool series_runs(const struct lease *lease, uint64_t now_ms)
{
    return lease->last_gap_ms - lease->first_gap_ms >= SERIES_MS &&
           now_ms - lease->last_gap_ms <= LEASE_DELAY_CALM_MS;
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Of the @passed_ms since the last answer, the holder has failed its clients for @lost_ms. One long
 * gap, as in an election, counts no more than a stall, so it is not enough by itself. An overloaded
 * host is often lucky for a few seconds, so the excess may grow beyond its limit. */
static void weigh(struct lease *lease, uint64_t passed_ms, uint64_t lost_ms)
{
    uint64_t sum_ms = lease->excess_ms + least(lost_ms, LEASE_STALL_MS);
    lease->excess_ms =
        least(sum_ms - least(sum_ms, passed_ms - lost_ms), EXCESS_MS + LEASE_DELAY_CALM_MS);
}

void lease_delay_note_answer(struct cluster *c, uint64_t gap_ms)
{
    struct lease *lease = c->lease;
    uint64_t now = cluster_now(c), pauses_ms = consensus_paused_ms(c->o.consensus);
    uint64_t passed_ms = now - lease->noted_ms, stall_ms = pauses_ms - lease->noted_pauses_ms;
    lease->noted_ms = now;
    lease->noted_pauses_ms = pauses_ms;
    if (gap_ms == 0) {
        weigh(lease, passed_ms, 0);
        return;
    }
    /* The lease outlasts the first part of a stall, but clients are not served in it either. */
    weigh(lease, passed_ms, least(passed_ms, stall_ms > gap_ms ? stall_ms : gap_ms));
    if (lease->last_gap_ms == 0 ||
        (now - lease->last_gap_ms > SERIES_MS && !series_runs(lease, now))) {
        lease->first_gap_ms = now;
    }
    lease->last_gap_ms = now;
}

bool lease_delay_has_gaps(struct cluster *c)
{
    return lease_holder(c) == c->o.self && series_runs(c->lease, cluster_now(c));
}

bool lease_delay_mostly_gaps(struct cluster *c, uint64_t host)
{
    if (host != lease_holder(c)) {
        return false;
    }
    if (host != c->o.self) {
        return json_bool(health_report(c, host)->json, gaps_key, false);
    }
    return lease_delay_has_gaps(c) && c->lease->excess_ms >= EXCESS_MS;
}

void lease_delay_report(struct cluster *c, json_t *report)
{
    const struct lease *lease = c->lease;
    if (lease->measured_ms != 0 && cluster_now(c) - lease->measured_ms < PING_TIMEOUT_MS) {
        json_set_int(report, round_trip_key, (int64_t)lease->round_trip_ms);
    }
    if (lease_delay_mostly_gaps(c, c->o.self)) {
        json_set_bool(report, gaps_key, true);
    }
}

/* --- the comparison ------------------------------------------------------------------------- */

/* -1: no majority answers that host. */
static int64_t round_trip_ms(struct cluster *c, uint64_t host)
{
    return json_int(health_report(c, host)->json, round_trip_key, -1);
}

static bool is_faster_than(struct cluster *c, uint64_t host, int64_t ms)
{
    return health_fresh(c, host) && round_trip_ms(c, host) >= 0 && round_trip_ms(c, host) < ms;
}

enum move_delay lease_delay_of(struct cluster *c, uint64_t host)
{
    /* A holder that rarely gets a processor may have quick pings whenever it runs. */
    if (lease_delay_mostly_gaps(c, host) && is_faster_than(c, c->o.self, SLOW_LEADER_MS)) {
        return DELAY_TOO_LONG_TO_HOLD;
    }
    int64_t ms = round_trip_ms(c, host);
    for (size_t i = 0; ms >= SLOW_LEADER_MS && i < health_count(c); i++) {
        if (is_faster_than(c, health_at(c, i)->id, ms / SLOWER_TIMES)) {
            return ms >= SLOW_HOLDER_MS ? DELAY_TOO_LONG_TO_HOLD : DELAY_TOO_LONG_TO_LEAD;
        }
    }
    return DELAY_NONE;
}
