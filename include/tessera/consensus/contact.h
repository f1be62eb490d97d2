/* Which members this host hears. Thread: control. */
#ifndef TESSERA_CONSENSUS_CONTACT_H
#define TESSERA_CONSENSUS_CONTACT_H

#include "tessera/consensus.h"

/* Whether a message of @member has arrived within the last @within_ms. On the leader, each member
 * that runs answers every heartbeat. */
bool consensus_hears(struct consensus *c, uint64_t member, uint64_t within_ms);

#endif
