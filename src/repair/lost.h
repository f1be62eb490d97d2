/* Data that no host has, or that does not fit here, as far as this host's replicator knows. */
#ifndef REPAIR_LOST_H
#define REPAIR_LOST_H

#include "tessera/repair.h"

enum { REPLICATOR_LOST_MAX = 64 }; /* one chunk may be in the snapshots of two months */
/* Returns the number of manifests of which no host has all chunks, and the names of the first ones.
 * They do not count as missing in replicator_stats. Any thread, until the replicator is closed. */
uint64_t replicator_lost(const struct replicator *r, struct chunk_id names[REPLICATOR_LOST_MAX]);

enum { REPLICATOR_INCOMPLETE_MAX = 32 };
/* Names manifests whose last repair on this host failed, and returns how many it has named. Any
 * thread, until the replicator is closed. */
size_t replicator_incomplete(const struct replicator *r,
                             struct chunk_id names[REPLICATOR_INCOMPLETE_MAX]);

/* The replicas that this host has found no room for. If they are too many, they take turns. */
enum { REPLICATOR_REFUSALS_MAX = 16 };
struct replicator_refusals {
    struct stored_bytes missing; /* for all of them, at most */
    size_t count;
    struct replicator_refusal {
        struct chunk_id manifest;
        struct space_cost needs; /* it is tried again when there is room for the low end */
        bool at_line;            /* only the room before the near-full line counts for it */
        bool plain;              /* `needs` is without compression */
    } list[REPLICATOR_REFUSALS_MAX];
    bool has_packed; /* as chunks_have_packed */
};
/* Any thread, until the replicator is closed. */
void replicator_refusals(const struct replicator *r, struct replicator_refusals *out);

#endif
