#include "played_pair.h"

void consensus_pair(const struct consensus *consensus, struct consensus_pair *out)
{
    static struct consensus_status st;
    (void)consensus;
    consensus_status(NULL, &st);
    *out = (struct consensus_pair){
        .votes = st.role == CONSENSUS_VOTER, .current = true, .leader = st.leader, .term = st.term};
    if (st.member_count == 2) {
        const struct consensus_member *other = &st.members[st.members[0].id == st.self];
        out->other = other->id;
        out->other_votes = other->role == CONSENSUS_VOTER;
    }
}

void consensus_offer_vote(struct consensus *consensus)
{
    (void)consensus;
    tsr_assert(false);
}

void consensus_note_superseded(struct consensus *consensus, uint64_t by, uint64_t takeover)
{
    (void)consensus, (void)by, (void)takeover;
    tsr_assert(false);
}

void consensus_apart_store(struct consensus *consensus, const char *text)
{
    (void)consensus, (void)text;
    tsr_assert(false);
}

void consensus_apart_erase(struct consensus *consensus)
{
    (void)consensus;
}

const char *consensus_apart_text(const struct consensus *consensus)
{
    (void)consensus;
    return NULL;
}

void consensus_halt(struct consensus *consensus)
{
    (void)consensus;
    tsr_assert(false);
}

uint64_t consensus_last_term(const struct consensus *consensus)
{
    (void)consensus;
    return 0;
}

struct consensus_span consensus_unapplied(const struct consensus *consensus, uint64_t up_to)
{
    (void)consensus, (void)up_to;
    return (struct consensus_span){0};
}

uint64_t consensus_lacked(const struct consensus *consensus)
{
    (void)consensus;
    return 0;
}

bool consensus_visit(const struct consensus *consensus, struct consensus_span span,
                     consensus_command_fn visit, void *arg)
{
    (void)consensus, (void)visit, (void)arg;
    return span.last == 0;
}
