/* The calls of tessera/consensus/pair.h, for tests that play consensus_status. No host offers its
 * vote or takes over in them; the simulator does that with real consensus. A test that includes
 * this header is linked with them. */
#ifndef TEST_CLUSTER_PLAYED_PAIR_H
#define TEST_CLUSTER_PLAYED_PAIR_H

#include "tessera/base/assert.h"
#include "tessera/consensus/pair.h"

#endif
