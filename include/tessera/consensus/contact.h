/* Which members this host hears. Thread: control. */
#ifndef TESSERA_CONSENSUS_CONTACT_H
#define TESSERA_CONSENSUS_CONTACT_H

#include "tessera/consensus.h"

/* Whether a message of @member has arrived within the last @within_ms. On the leader, each member
 * that runs answers every heartbeat. */
bool consensus_hears(struct consensus *c, uint64_t member, uint64_t within_ms);
/* Whether the process on @host is known to have ended: its connection has closed, its port has then
 * refused a new one, and it was not heard since. A machine without power gives no such sign. */
bool consensus_has_ended(struct consensus *c, uint64_t host);
/* On the leader: how long ago the member on @host last answered it. An answer shows that messages
 * pass in both directions. UINT64_MAX: it never has. 0 also if no answer is expected, because this
 * host does not lead, or @host is this one or no member. */
uint64_t consensus_unanswered_ms(struct consensus *c, uint64_t host);
/* On the leader: whether a majority of the voters has answered within the election timeout, and is
 * not known to have ended since. A leader that has lost it steps down only after up to two such
 * timeouts, or even later if it was paused. */
bool consensus_majority_answers(struct consensus *c);
/* Whether this host leaves messages unanswered because it must first write to its disk: a new term,
 * the end of a survivor's record, or the state that it has received. */
bool consensus_is_held_up(struct consensus *c);
/* While it is held up, the member whose heartbeats are arriving and have to wait. Otherwise 0. */
uint64_t consensus_waiting_leader(struct consensus *c);
/* For how long this process has not run since it started. A short pause does not count, nor does
 * the first quarter of a second of a longer one. */
uint64_t consensus_paused_ms(struct consensus *c);

#endif
