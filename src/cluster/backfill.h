/* Adds `stored`, the bytes that a replica takes, to the records of sparse images that lack it.
 * These were activated by an older release, or before all hosts had reported the ability `ledger`.
 * Private to cluster/. */
#ifndef CLUSTER_BACKFILL_H
#define CLUSTER_BACKFILL_H

#include "tessera/cluster.h"
#include "tessera/meta/walk.h"

/* A zeroed one is valid. */
struct backfill {
    uint64_t begin_ms; /* when the walk over all images begins; 0: not decided yet */
    struct meta_walk walk;
    size_t budget; /* how many more images it may see before the next tick */
    bool busy, done;
    struct chunk_manifest_get read;
    int64_t counted; /* what the planner counts for the image whose manifest is being read */
};

/* Every host calls this every REPORT_EVERY_MS. */
void backfill_tick(struct cluster *c);

#endif
