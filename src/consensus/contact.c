/* Raft only says whether a majority answers. The leader's duties also need to know which members
 * do, so this file notes when each sender was last heard. */
#include "tessera/consensus/contact.h"

#include "consensus/host.h"

void contact_note(struct consensus *c, uint64_t from)
{
    struct contact *chosen = &c->contacts[0];
    for (size_t i = 1; i < MEMBERS_MAX && chosen->member != from; i++) {
        struct contact *other = &c->contacts[i];
        if (other->member == from || other->heard_ms < chosen->heard_ms) {
            chosen = other; /* a new sender replaces the one that has been silent for longest */
        }
    }
    *chosen = (struct contact){.member = from, .heard_ms = host_now(c)};
}

bool consensus_hears(struct consensus *c, uint64_t member, uint64_t within_ms)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (c->contacts[i].member == member) {
            return host_now(c) - c->contacts[i].heard_ms < within_ms;
        }
    }
    return false;
}
