/* Whether it still pays for a request to wait. A busy host looks like a dead one for a while, and
 * most clients do not repeat a request. So only silence counts against it (ADR 0023). It is no
 * silence while a leader is heard, votes are being written, this host's disk works on the log, or
 * this process does not run.
 *
 * A host without a leader soon refuses changes if that helps the client, because the other voters
 * may have a quorum among themselves. It also does so if it knows that too many of them are dead.
 * But one of two voters is needed for any change, so its clients lose nothing by waiting longer. */
#include "consensus/host.h"
#include "tessera/base/assert.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/contact.h"
#include "tessera/consensus/timing.h"

enum {
    LATE_MS = 5 * TICK_MS, /* the time by which a tick comes even later is a pause */
    LONG_PAUSE_MS = 1000,
};

void patience_start(struct consensus *c)
{
    c->patience.tick_ms = c->patience.hope_ms = host_now(c);
}

uint64_t patience_now(struct consensus *c)
{
    uint64_t now = host_now(c), due_ms = c->patience.tick_ms + LATE_MS;
    return (now < due_ms ? now : due_ms) - c->patience.paused_ms;
}

uint64_t consensus_paused_ms(struct consensus *c)
{
    uint64_t counted_ms = patience_now(c);
    return host_now(c) - counted_ms;
}

/* A disk may also hang for good, and a full one is tried again and again. */
static bool disk_works(struct consensus *c)
{
    const struct job *jobs[] = {&c->writer.log_job, &c->writer.vote_job, &c->applier.job,
                                list_empty(&c->apart.held) ? NULL : &c->apart.job};
    for (size_t i = 0; i < array_len(jobs) && !disk_full_now(c); i++) {
        if (jobs[i] != NULL && jobs[i]->busy && host_now(c) - jobs[i]->began_ms < STALL_MAX_MS) {
            return true;
        }
    }
    return false;
}

static bool is_interrupted(struct consensus *c)
{
    return core_leader(c->core) == 0 || host_now(c) - c->patience.tick_ms >= LONG_PAUSE_MS;
}

void patience_tick(struct consensus *c)
{
    struct patience *p = &c->patience;
    uint64_t now = host_now(c), counted = patience_now(c);
    bool works = disk_works(c) || now < core_votes_due_ms(c->core);
    if (works || core_contact_ms(c->core) >= p->tick_ms) {
        p->progress_ms = counted;
    }
    if (works || core_leader(c->core) != 0) {
        p->hope_ms = counted;
    }
    if (is_interrupted(c)) {
        p->interrupted_ms = now;
    }
    p->paused_ms = now - counted;
    p->tick_ms = now;
}

bool patience_was_held_up(struct consensus *c, uint64_t within_ms)
{
    return is_interrupted(c) || disk_works(c) ||
           host_now(c) - c->patience.interrupted_ms < within_ms;
}

/* Whether the voters that may be alive are a majority with this host, and none without it. */
static bool is_needed_for_quorum(struct consensus *c)
{
    const struct conf *conf = core_conf(c->core);
    const struct consensus_member *self = conf_find(conf, c->options.self);
    unsigned alive = 0;
    for (unsigned i = 0; i < conf->count; i++) {
        const struct consensus_member *m = &conf->members[i];
        alive += m->role == CONSENSUS_VOTER && !consensus_has_ended(c, raft_id_host(m->id));
    }
    return self != NULL && self->role == CONSENSUS_VOTER && alive == conf_voters(conf) / 2 + 1;
}

bool patience_is_over(struct consensus *c, bool for_change)
{
    uint64_t silence_ms = patience_now(c) - c->patience.hope_ms;
    if (core_leader(c->core) != 0 ||
        silence_ms < timing_ms(TIMING_LEADERLESS, c->options.election_ms)) {
        return false;
    }
    /* A process that has never known a leader has no reason to think that the others run. */
    return !for_change || silence_ms >= STALL_MAX_MS || c->leader_changes == 0 ||
           !is_needed_for_quorum(c);
}
