/* Data that no host has, as far as this host's replicator knows. */
#ifndef REPAIR_LOST_H
#define REPAIR_LOST_H

#include "tessera/repair.h"

enum { REPLICATOR_LOST_MAX = 8 };
/* Returns the number of manifests of which no host has all chunks, and the names of the first ones.
 * They do not count as missing in replicator_stats. Any thread, until the replicator is closed. */
uint64_t replicator_lost(const struct replicator *r, struct chunk_id names[REPLICATOR_LOST_MAX]);

enum { REPLICATOR_INCOMPLETE_MAX = 32 };
/* Names manifests whose last repair on this host failed, and returns how many it has named. Any
 * thread, until the replicator is closed. */
size_t replicator_incomplete(const struct replicator *r,
                             struct chunk_id names[REPLICATOR_INCOMPLETE_MAX]);

#endif
