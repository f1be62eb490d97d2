/* Which images would be lost with a host. Private to cluster/. */
#ifndef CLUSTER_PLACEMENT_LAST_REPLICA_H
#define CLUSTER_PLACEMENT_LAST_REPLICA_H

#include "tessera/cluster.h"
#include "tessera/meta.h"
#include "tessera/meta/walk.h"

struct sole {
    uint64_t host;
    struct meta_walk walk;
    uint64_t others[CLUSTER_HOSTS_MAX]; /* ids of those that belong to the cluster */
    size_t other_count;
    uint64_t count;
    char first[64]; /* id of one of them */
};
void last_replica_begin(struct sole *s, uint64_t host);
/* Checks a slice. 0: all images were checked; TSR_EAGAIN: there are more; otherwise an error of the
 * store. */
int last_replica_step(struct sole *s, struct meta *meta);

#endif
