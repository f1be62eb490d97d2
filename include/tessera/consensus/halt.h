/* Stops consensus for a reason that only the caller can see. Thread: control. */
#ifndef TESSERA_CONSENSUS_HALT_H
#define TESSERA_CONSENSUS_HALT_H

#include "tessera/consensus.h"

/* As after a write that failed with @code: on_fatal runs, and this host votes no more. */
void consensus_halt(struct consensus *c, int code, const char *reason);

#endif
