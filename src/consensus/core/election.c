/* Gives an election the time that slow disks and links need.
 *
 * A candidate writes its vote before it asks for others, and each voter writes its own before it
 * answers. On a busy hard disk that takes longer than the election timeout, so the next round would
 * begin before any round could end. A host that has voted therefore waits longer:
 *
 * - Its timeout only begins when its vote is durable.
 * - It allows the others twice the time that its own disk has needed.
 * - Their disks may be much slower, so each round that fails doubles a further allowance.
 *
 * Nobody votes before a majority has granted a pre-vote. So only rounds in which a majority answers
 * get longer. Pre-votes, and the first round on good disks, take as long as without all this. */
#include "consensus/core/private.h"

#include "tessera/base/backoff.h"

enum {
    ALLOWANCE_MAX_MS = 8000,
    ROUND_TRIP_MAX_MS = 2000,
    ROUNDS_FORGOTTEN_MS = 4 * ALLOWANCE_MAX_MS, /* without a vote: the majority was away */
};

static uint64_t allowance_ms(const struct core *core, uint64_t write_ms)
{
    unsigned failed = core->election.rounds - 1;
    uint64_t first_ms = 2 * (uint64_t)core->options.election_ms;
    uint64_t ms = failed > 0 ? backoff_after(failed - 1, first_ms, ALLOWANCE_MAX_MS) : 0;
    ms += 2 * write_ms;
    return ms < ALLOWANCE_MAX_MS ? ms : ALLOWANCE_MAX_MS;
}

void election_vote_written(struct core *core)
{
    struct election *e = &core->election;
    if (core->voted_for == 0 || core_leader(core) != 0) {
        return;
    }
    uint64_t write_ms = core->now_ms - e->write_began_ms;
    e->rounds = core->now_ms - e->voted_ms < ROUNDS_FORGOTTEN_MS ? e->rounds + 1 : 1;
    e->voted_ms = e->progress_ms = core->now_ms;
    e->due_ms = raft_timeout(&core->raft) + write_ms + allowance_ms(core, write_ms);
#ifdef TSR_BREAK_SLOW_ELECTION
    e->due_ms = 0;
#endif
}

/* A request for a pre-vote shows nothing, because its sender may not hear the answers. Nor does a
 * vote for a host that has a leader, because it answers a request that is outdated. */
void election_note_message(struct core *core, const struct message *m)
{
    if ((m->kind == MESSAGE_VOTE && !m->vote.pre_vote) ||
        (m->kind == MESSAGE_VOTE_RESULT && m->vote_result.granted && core_leader(core) == 0)) {
        core->election.progress_ms = core->now_ms;
    }
}

/* A leader steps down when no majority has answered for an election timeout. On a slow link its
 * first heartbeats are still under way by then, and each successor would fare the same. So a new
 * leader whose votes were slow to come waits that much longer for its first answers. */
unsigned election_timeout_ms(const struct core *core)
{
    const struct election *e = &core->election;
    unsigned usual_ms = core->options.election_ms;
    bool waits = core->raft.state == RAFT_LEADER && e->votes_took_ms >= usual_ms / 2 &&
                 core->now_ms < e->won_ms + e->votes_took_ms + usual_ms;
    return waits ? usual_ms + (unsigned)e->votes_took_ms : usual_ms;
}

void election_settle(struct core *core)
{
    struct election *e = &core->election;
    if (core->raft.state == RAFT_LEADER && e->rounds > 0) {
        uint64_t took_ms = core->now_ms - e->voted_ms;
        e->won_ms = core->now_ms;
        e->votes_took_ms = took_ms < ROUND_TRIP_MAX_MS ? took_ms : ROUND_TRIP_MAX_MS;
    }
    if (core_leader(core) != 0) {
        e->rounds = 0;
        e->due_ms = 0;
    }
}
