/* Raft takes two entries with the same index and term for the same entry. A sole voter whose disk
 * went back in time breaks that rule: it repeats its terms, and commits other entries in them. So
 * every message passes through this file, which looks for evidence of two histories first.
 *
 * A sole voter that starts or loses the other member notes in its vote record where its log ends.
 * Until it knows where the other log ends, it sends only probes: appends that every release refuses
 * with its last index. A log that goes beyond the note has entries that this host has forgotten.
 * The note is removed durably before any entry leaves.
 *
 * An older release keeps no such note. So the other of two members also compares what it receives
 * with what it has committed, and has its newest command sent again for that. */
#include "tessera/consensus/rollback.h"

#include <stdlib.h>
#include <string.h>

#include "consensus/batch.h"
#include "consensus/host.h"
#include "tessera/base/log.h"
#include "tessera/consensus/timing.h"

enum {
    CALL_MS = 1000,           /* a standby without a leader tells this often where its log ends */
    DOUBTS_MAX = 4,           /* a leader that has seen this log before does not go back in it */
    DOUBT_DEPTH = 64,         /* how far back it is asked to go */
    VOTE_MESSAGE_VERSION = 2, /* as MESSAGE__REQUEST_VOTE_VERSION of libraft */
};

/* No log reaches this index. */
static const uint64_t probe_index = UINT64_C(1) << 62;

static bool is_sole_voter(const struct consensus *c)
{
    return conf_sole_voter(core_conf(c->core), c->options.self);
}

/* The other one of exactly two members, or NULL. */
static const struct consensus_member *other_member(const struct consensus *c)
{
    const struct conf *conf = core_conf(c->core);
    const struct consensus_member *self = conf_find(conf, c->options.self);
    return self != NULL && conf->count == 2 ? &conf->members[self == &conf->members[0]] : NULL;
}

static bool is_other_member(const struct consensus *c, uint64_t id)
{
    return other_member(c) != NULL && other_member(c)->id == id;
}

static bool other_votes_alone(const struct consensus *c)
{
    return other_member(c) != NULL && conf_sole_voter(core_conf(c->core), other_member(c)->id);
}

/* The term of the newest membership, or a later one. */
static uint64_t membership_term(const struct consensus *c)
{
    uint64_t term = core_term_of(c->core, pair_membership_index(c));
    return term != 0 ? term : c->marker.term;
}

/* --- the note of a sole voter ----------------------------------------------------------------- */

/* Whether the note is wanted, or may still be on the disk. */
static bool holds_back(const struct consensus *c)
{
    const struct rollback *r = &c->rollback;
    return r->on_split != NULL &&
           (r->alone_after != 0 || r->stored != 0 || c->vote.alone_after != 0);
}

void rollback_pump(struct consensus *c)
{
    struct rollback *r = &c->rollback;
    if (r->on_split == NULL) {
        return;
    }
    if (!is_sole_voter(c)) {
        r->alone_after = 0;
    } else if (r->alone_after == 0 && !r->met && core_conf(c->core)->count <= 2) {
        r->alone_after = core_last_index(c->core);
    }
}

void rollback_watch(struct consensus *c,
                    void (*on_split)(void *arg, const struct rollback_split *s), void *arg)
{
    c->rollback.on_split = on_split;
    c->rollback.arg = arg;
    rollback_pump(c);
}

const char *rollback_contradiction(const struct consensus *c)
{
    return core_contradiction(c->core);
}

uint64_t rollback_alone_after(const struct consensus *c)
{
    return c->rollback.alone_after;
}

void rollback_disconnected(struct consensus *c, uint64_t from)
{
    if (other_member(c) == NULL || is_other_member(c, from)) {
        c->rollback.met = false;
        c->rollback.doubts = 0;
    }
}

void rollback_split(struct consensus *c, struct rollback_split split)
{
    if (c->fatal || c->closing || c->rollback.on_split == NULL) {
        return;
    }
    log_error("consensus", "a host has gone back in time: %s", split.reason);
    host_stop(c, TSR_ECANCELED);
    c->rollback.on_split(c->rollback.arg, &split);
}

/* --- evidence --------------------------------------------------------------------------------- */

static bool is_probe_reply(const struct message *m)
{
    return m->kind == MESSAGE_APPEND_RESULT && m->append_result.rejected == probe_index;
}

/* A sole voter sends only what is on its disk, so no log can be ahead of what it has shown. */
static bool goes_beyond_note(const struct consensus *c, const struct message *m)
{
    uint64_t note = c->rollback.alone_after;
    if (note != 0 && m->kind == MESSAGE_VOTE) {
        return m->vote.last_index > note && m->vote.last_term >= membership_term(c);
    }
    return note != 0 && is_probe_reply(m) && m->append_result.last_index > note;
}

/* The other of two members has stopped leading before this host could take its vote. */
static bool is_second_leader(const struct consensus *c, uint64_t from, const struct message *m)
{
    return m->kind == MESSAGE_APPEND && is_sole_voter(c) &&
           (is_other_member(c, from) || m->append.term >= membership_term(c));
}

static bool contradicts_commit(const struct consensus *c, uint64_t index, uint64_t term)
{
    uint64_t own = core_term_of(c->core, index), commit = core_commit(c->core);
    return index <= commit ? own != 0 && own != term : term < core_term_of(c->core, commit);
}

static bool entry_differs(const struct consensus *c, uint64_t index, const struct message_entry *e)
{
    const struct entry *own = core_entry(c->core, index);
    return own != NULL && own->term == e->term &&
           (own->type != e->type || own->payload->size != e->size ||
            memcmp(own->payload->data, e->data, e->size) != 0);
}

static bool append_contradicts(const struct consensus *c, const struct message *m)
{
    uint64_t prev = m->append.prev_index;
    if (m->append.term < core_term(c->core) || prev == probe_index) {
        return false;
    }
    if (contradicts_commit(c, prev, m->append.prev_term)) {
        return true;
    }
    for (unsigned i = 0; i < m->append.count; i++) {
        const struct message_entry *e = &m->append.entries[i];
        if (contradicts_commit(c, prev + 1 + i, e->term) || entry_differs(c, prev + 1 + i, e)) {
            return true;
        }
    }
    return false;
}

/* A membership leaves its leader only when it is on that host's disk. */
static bool voter_went_back(const struct consensus *c, const struct message *m)
{
    return m->kind == MESSAGE_VOTE && other_votes_alone(c) &&
           (m->vote.last_index < core_commit(c->core) ||
            m->vote.last_index < pair_membership_index(c));
}

static struct rollback_split evidence(const struct consensus *c, uint64_t from,
                                      const struct message *m)
{
    struct rollback_split split = {0};
    if (goes_beyond_note(c, m)) {
        split.reason = "another host has entries that this one has forgotten";
        split.shared = c->rollback.alone_after;
    } else if (is_second_leader(c, from, m)) {
        split.reason = "another host leads, although this one is the only voter";
    } else if (!is_other_member(c, from)) {
        return split;
    } else if (m->kind == MESSAGE_APPEND && append_contradicts(c, m)) {
        split.reason = "the leader's log contradicts what is committed here";
    } else if (voter_went_back(c, m)) {
        split.reason = "the only voter has forgotten entries that it committed";
        split.only_behind = true;
    }
    return split;
}

/* --- having a command sent again -------------------------------------------------------------- */

/* Commands have random ids, unlike other entries. 0: there is none near the end of the log. */
static uint64_t newest_command(const struct consensus *c)
{
    uint64_t last = core_last_index(c->core);
    for (uint64_t i = core_commit(c->core); i > c->marker.index && i + DOUBT_DEPTH > last; i--) {
        const struct entry *e = core_entry(c->core, i);
        if (e != NULL && e->type == ENTRY_COMMAND) {
            return i;
        }
    }
    return 0;
}

/* Turns an append that would continue this log unseen into one that is refused. rollback_outgoing
 * makes the refusal ask for the newest command. A probe in the term of the last entry comes from a
 * leader that has not restarted, or that has a note to go by. */
static void doubt(struct consensus *c, struct message *m)
{
    struct rollback *r = &c->rollback;
    uint64_t prev = m->append.prev_index;
    if (r->doubts >= DOUBTS_MAX || m->append.term < core_term(c->core)) {
        return;
    }
    if (prev == probe_index) {
        r->doubts = m->append.term == consensus_last_term(c) ? DOUBTS_MAX : r->doubts;
        return;
    }
    r->wanted = other_votes_alone(c) || pair_offer_stands(c) ? newest_command(c) : 0;
    if (r->wanted == 0 || prev < r->wanted) {
        r->doubts = DOUBTS_MAX;
    } else if (prev <= core_last_index(c->core)) {
        r->doubts++;
        m->append.prev_index += probe_index;
        m->append.count = 0;
    }
}

/* --- messages --------------------------------------------------------------------------------- */

bool rollback_incoming(struct consensus *c, uint64_t from, struct message *m)
{
    struct rollback *r = &c->rollback;
    if (r->on_split == NULL) {
        return true;
    }
    struct rollback_split split = evidence(c, from, m);
    if (split.reason != NULL) {
        rollback_split(c, split);
        return false;
    }
    if (is_probe_reply(m)) {
        r->alone_after = 0;
        r->met = true;
        return false;
    }
    if (holds_back(c)) { /* a higher term must be taken, or the probes are not answered */
        return m->kind == MESSAGE_APPEND_RESULT && m->append_result.term > core_term(c->core);
    }
    if (is_other_member(c, from)) {
        r->met = true;
        if (m->kind == MESSAGE_APPEND) {
            doubt(c, m);
        }
    }
    return true;
}

bool rollback_outgoing(struct consensus *c, struct message *m)
{
    if (m->kind == MESSAGE_APPEND_RESULT && m->append_result.rejected > probe_index) {
        m->append_result.rejected -= probe_index;
        m->append_result.last_index = c->rollback.wanted > 0 ? c->rollback.wanted - 1 : 0;
    }
    if (!holds_back(c)) {
        return true;
    }
    if (m->kind != MESSAGE_APPEND) {
        return false;
    }
    m->append.prev_index = probe_index;
    m->append.prev_term = m->append.term;
    m->append.commit = 0;
    m->append.count = 0;
    return true;
}

/* A standby never speaks first, so a voter that has forgotten it would never hear of it. A pre-vote
 * has the end of the log, and changes nothing. */
void rollback_tick(struct consensus *c)
{
    struct rollback *r = &c->rollback;
    uint64_t now = host_now(c);
    if (r->on_split == NULL || !other_votes_alone(c) || core_blocked(c->core) ||
        core_installing(c->core) ||
        now - core_contact_ms(c->core) < timing_ms(TIMING_HEARD, c->options.election_ms) ||
        now - r->called_ms < CALL_MS) {
        return;
    }
    r->called_ms = now;
    struct message m = {.kind = MESSAGE_VOTE};
    m.vote.version = VOTE_MESSAGE_VERSION;
    m.vote.term = core_term(c->core);
    m.vote.candidate = c->options.self;
    m.vote.last_index = core_last_index(c->core);
    m.vote.last_term = consensus_last_term(c);
    m.vote.pre_vote = true;
    host_send(c, other_member(c)->id, &m);
}

/* --- what a log has --------------------------------------------------------------------------- */

/* An entry that cannot be read may matter. */
static bool entry_matters(const struct entry *e, bool (*matters)(const char *data, size_t size),
                          int64_t *wall_us_out)
{
    struct fsm_command *commands = NULL;
    unsigned count = 0;
    bool any =
        batch_decode(e->payload->data, e->payload->size, wall_us_out, &commands, &count) != 0;
    for (unsigned i = 0; !any && i < count; i++) {
        any = matters(commands[i].data, commands[i].size);
    }
    free(commands);
    return any;
}

struct rollback_place rollback_last_command(const struct consensus *c,
                                            bool (*matters)(const char *data, size_t size),
                                            uint64_t limit)
{
    struct rollback_place at = {.index = core_last_index(c->core), .term = consensus_last_term(c)};
    for (const struct entry *e; limit > 0 && (e = core_entry(c->core, at.index)) != NULL; limit--) {
        int64_t wall_us = 0;
        at.term = e->term;
        if (e->type == ENTRY_COMMAND && entry_matters(e, matters, &wall_us)) {
            at.found = true;
            at.wall_us = wall_us;
            return at;
        }
        at.index--;
    }
    uint64_t term = core_term_of(c->core, at.index);
    at.term = term != 0 ? term : at.term;
    return at;
}
