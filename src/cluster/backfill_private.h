/* The state of backfill.c. */
#ifndef CLUSTER_BACKFILL_PRIVATE_H
#define CLUSTER_BACKFILL_PRIVATE_H

#include "cluster/backfill.h"
#include "tessera/meta/walk.h"

struct backfill {
    uint64_t begin_ms; /* when the walk over all images begins; 0: not decided yet */
    struct meta_walk walk;
    size_t budget; /* how many more images it may see before the next tick */
    bool busy, done;
    struct chunk_manifest_get read;
    int64_t counted; /* what the planner counts for the image whose manifest is being read */
};

#endif
