/* The offer of a vote. The leader of two voters makes the other one a standby with its own disk
 * alone, so that host may never see the change. Its vote record says that it has to expect it. */
#include "tessera/consensus/pair.h"

#include "consensus/host.h"
#include "tessera/base/assert.h"

uint64_t pair_membership_index(const struct consensus *c)
{
    uint64_t index = 0;
    return core_conf_at(c->core, UINT64_MAX, &index) != NULL ? index : 0;
}

/* A log with a later term or membership contains whatever the leader made of the offer. */
bool pair_offer_stands(const struct consensus *c)
{
    return c->offer.term != 0 && consensus_last_term(c) <= c->offer.term &&
           pair_membership_index(c) <= c->offer.membership;
}

static uint64_t disk_wait_ms(const struct consensus *c)
{
    const struct job *jobs[] = {&c->writer.log_job, &c->writer.vote_job, &c->apart.job};
    uint64_t now = loop_now_ms(c->options.loop), since_ms = now;
    for (size_t i = 0; i < array_len(jobs); i++) {
        if (jobs[i]->busy && jobs[i]->began_ms < since_ms) {
            since_ms = jobs[i]->began_ms;
        }
    }
    return now - since_ms;
}

void consensus_pair(const struct consensus *c, struct consensus_pair *out)
{
    const struct conf *conf = core_conf(c->core);
    const struct consensus_member *self = conf_find(conf, c->options.self);
    *out = (struct consensus_pair){
        .votes = self != NULL && self->role == CONSENSUS_VOTER,
        .changing = pair_membership_index(c) > core_commit(c->core),
        .current = !c->fatal && c->applied >= core_known_commit(c->core),
        .full = disk_full_now(c),
        .heard_ms = core_contact_ms(c->core),
        .voting_ms = core_voting_ms(c->core),
        .stopped = c->fatal != 0,
        .leader = c->fatal ? 0 : core_leader(c->core),
        .term = core_term(c->core),
        .membership = pair_membership_index(c),
        .durable = core_durable(c->core),
        .offered = pair_offer_stands(c),
        .apart = c->apart.stands,
        .message_ms = c->apart.message_ms,
        .disk_wait_ms = disk_wait_ms(c),
        .sync_ms = writer_sync_ms(c, loop_now_ms(c->options.loop)),
        .superseded_by = c->superseded.by,
        .takeover = c->superseded.takeover,
    };
    if (self != NULL && conf->count == 2) {
        const struct consensus_member *other = &conf->members[self == &conf->members[0]];
        out->other = other->id;
        out->other_votes = other->role == CONSENSUS_VOTER;
    }
    if (out->offered && writer_has_offer(c)) {
        out->offer_term = c->offer.term;
        out->offer_membership = c->offer.membership;
    }
}

void consensus_offer_vote(struct consensus *c)
{
    struct consensus_pair p;
    consensus_pair(c, &p);
    if (c->closing || p.other == 0 || p.leader != p.other || !p.votes || p.changing) {
        return;
    }
    if (consensus_last_term(c) != p.term) {
        return; /* the log may end with entries that the leader lacks: see rollback.c */
    }
    c->offer = (struct vote_offer){.term = p.term, .membership = p.membership};
    host_pump_later(c);
}

void consensus_note_superseded(struct consensus *c, uint64_t by, uint64_t takeover)
{
    c->superseded = (struct vote_superseded){.by = by, .takeover = takeover};
    if (!c->closing) {
        host_pump_later(c);
    }
}

/* The leader can only take this host's vote when the first entry of its term and its last change of
 * the membership are committed, and both need this disk. After the offer, the host reads on until
 * it has learned the outcome. */
bool pair_needs_append(const struct consensus *c, const struct message *m)
{
    struct consensus_pair p;
    consensus_pair(c, &p);
    if (p.other == 0) {
        return false;
    }
    if (p.votes) {
        return p.offered || consensus_last_term(c) < m->append.term;
    }
    for (unsigned i = 0; i < m->append.count; i++) {
        bool committed = m->append.prev_index + 1 + i <= m->append.commit;
        if (m->append.entries[i].type == ENTRY_CHANGE && !committed) {
            return true;
        }
    }
    return false;
}

void consensus_halt(struct consensus *c)
{
    if (!c->fatal && !c->closing) {
        host_stop(c, TSR_ECANCELED);
    }
}
