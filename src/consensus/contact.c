/* Raft only says whether a majority answers. The leader's duties also need to know which members
 * do, so this file notes when each sender was last heard. Being heard is not enough to vote: a host
 * whose port is blocked still asks for votes. So its answers are noted separately. */
#include "tessera/consensus/contact.h"

#include "consensus/host.h"
#include "tessera/base/raft_id.h"

static struct contact *find_or_add(struct consensus *c, uint64_t from)
{
    struct contact *chosen = &c->contacts[0];
    for (size_t i = 1; i < MEMBERS_MAX && chosen->member != from; i++) {
        struct contact *other = &c->contacts[i];
        if (other->member == from || other->heard_ms < chosen->heard_ms) {
            chosen = other; /* a new sender replaces the one that has been silent for longest */
        }
    }
    if (chosen->member != from) {
        *chosen = (struct contact){.member = from};
    }
    return chosen;
}

void contact_note_end(struct consensus *c, uint64_t member)
{
    find_or_add(c, member)->ended = true;
}

void contact_note(struct consensus *c, uint64_t from, const struct message *m)
{
    struct contact *chosen = find_or_add(c, from);
    chosen->heard_ms = host_now(c);
    chosen->ended = false;
    if (m->kind == MESSAGE_APPEND_RESULT || m->kind == MESSAGE_CONFIRM_REPLY ||
        m->kind == MESSAGE_SNAP_ACK) {
        chosen->answered_ms = chosen->heard_ms;
    } else if (m->kind == MESSAGE_APPEND) {
        chosen->appended_ms = chosen->heard_ms;
    }
}

static const struct contact *contact_of(const struct consensus *c, uint64_t member)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (c->contacts[i].member == member) {
            return &c->contacts[i];
        }
    }
    return NULL;
}

bool consensus_hears(struct consensus *c, uint64_t member, uint64_t within_ms)
{
    const struct contact *contact = contact_of(c, member);
    return contact != NULL && contact->heard_ms != 0 && host_now(c) - contact->heard_ms < within_ms;
}

bool consensus_has_ended(struct consensus *c, uint64_t host)
{
    const struct conf *conf = core_conf(c->core);
    for (unsigned i = 0; i < conf->count; i++) {
        if (raft_id_host(conf->members[i].id) == host) {
            const struct contact *contact = contact_of(c, conf->members[i].id);
            return contact != NULL && contact->ended;
        }
    }
    return false;
}

static uint64_t unanswered_ms(struct consensus *c, uint64_t member)
{
    const struct contact *contact = contact_of(c, member);
    bool answered = contact != NULL && contact->answered_ms != 0;
    return answered ? host_now(c) - contact->answered_ms : UINT64_MAX;
}

uint64_t consensus_unanswered_ms(struct consensus *c, uint64_t host)
{
    const struct conf *conf = core_conf(c->core);
    for (unsigned i = 0; i < conf->count && core_state(c->core) == CONSENSUS_LEADER; i++) {
        const struct consensus_member *m = &conf->members[i];
        if (raft_id_host(m->id) == host && m->id != c->options.self && m->role != CONSENSUS_SPARE) {
            return unanswered_ms(c, m->id);
        }
    }
    return 0;
}

bool consensus_majority_answers(struct consensus *c)
{
    const struct conf *conf = core_conf(c->core);
    unsigned answering = 0;
    for (unsigned i = 0; i < conf->count; i++) {
        uint64_t id = conf->members[i].id;
        bool answers = id == c->options.self || (unanswered_ms(c, id) < c->options.election_ms &&
                                                 !consensus_has_ended(c, raft_id_host(id)));
        answering += conf->members[i].role == CONSENSUS_VOTER && answers;
    }
    return answering > conf_voters(conf) / 2;
}

/* libraft goes by the logs alone, and in an idle cluster that of a silent voter is complete too. */
uint64_t contact_successor(struct consensus *c)
{
    const struct conf *conf = core_conf(c->core);
    uint64_t best = 0;
    bool all_answer = true;
    for (unsigned i = 0; i < conf->count; i++) {
        uint64_t id = conf->members[i].id;
        if (conf->members[i].role != CONSENSUS_VOTER || id == c->options.self) {
            continue;
        }
        if (unanswered_ms(c, id) >= c->options.election_ms) {
            all_answer = false;
        } else if (best == 0 || core_match(c->core, id) > core_match(c->core, best)) {
            best = id;
        }
    }
    return all_answer ? 0 : best;
}

bool consensus_is_held_up(struct consensus *c)
{
    return core_blocked(c->core) || !list_empty(&c->apart.held) || core_installing(c->core);
}

uint64_t consensus_waiting_leader(struct consensus *c)
{
    const struct contact *last = &c->contacts[0];
    for (size_t i = 1; i < MEMBERS_MAX; i++) {
        last = c->contacts[i].appended_ms > last->appended_ms ? &c->contacts[i] : last;
    }
    bool arrive =
        last->appended_ms != 0 && host_now(c) - last->appended_ms < c->options.election_ms;
    return arrive && consensus_is_held_up(c) ? last->member : 0;
}
