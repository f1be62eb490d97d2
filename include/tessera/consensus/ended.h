/* Replaces a leader whose process has ended, without waiting for the election time-out.
 * Thread: control. */
#ifndef TESSERA_CONSENSUS_ENDED_H
#define TESSERA_CONSENSUS_ENDED_H

#include "tessera/consensus.h"

/* The process of @id has ended. If that is wrong, it costs a pre-vote, which fails unless a
 * majority was told the same. Safety never depends on it. */
void consensus_peer_ended(struct consensus *c, uint64_t id);

#endif
