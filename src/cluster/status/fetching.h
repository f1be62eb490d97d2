/* What the status says about replicas that are on their way. Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_FETCHING_H
#define CLUSTER_STATUS_FETCHING_H

#include "cluster/internal.h"
#include "tessera/cluster/tolerance.h"

/* Warns if images are less safe until @host has fetched its replicas, or if it has no room for
 * them. @host is one of a status. */
void fetching_warn(json_t *list, const struct tolerance *t, const struct host *host);
/* Adds a note while a rebalance runs or is paused. */
void fetching_note(struct cluster *c, json_t *notes);

#endif
