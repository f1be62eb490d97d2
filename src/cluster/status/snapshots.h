/* What the status says about snapshots, gathered by the walk of image_room.c. Control loop. */
#ifndef CLUSTER_STATUS_SNAPSHOTS_H
#define CLUSTER_STATUS_SNAPSHOTS_H

#include "cluster/placement/series.h"

struct snapshot_sums {
    int64_t count;       /* of the images that share blocks with others */
    int64_t alone_bytes; /* what one replica of each would take alone */
    int64_t bytes;       /* and about what they take together */
    bool could_share;    /* a server has three or more, and nobody has decided on the setting */
};

/* A zeroed one is ready for snapshots_begin. */
struct snapshots {
    struct series_table series;
    struct map servers; /* owner and server -> how many images they have, while that is wanted */
    bool counts_servers;
    struct snapshot_sums sums;
};

void snapshots_begin(struct snapshots *s, struct meta *meta);
void snapshots_add(struct snapshots *s, const struct meta_text *record,
                   const struct image_data *image);
/* Returns the sums, and frees everything. It also ends a walk that is given up, with @meta NULL. */
struct snapshot_sums snapshots_end(struct snapshots *s, struct meta *meta);

#endif
