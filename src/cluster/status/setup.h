/* The checklist of a safe setup: one address for clients, automatic failover, a backup with data,
 * and undelete. It is advice, and never changes the health. Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_SETUP_H
#define CLUSTER_STATUS_SETUP_H

#include "cluster/internal.h"
#include "tessera/cluster/tolerance.h"

/* Returns the member `setup` of @status, whose other members it reads, as a new reference. */
json_t *setup_render(struct cluster *c, const struct tolerance *t, const json_t *status);
/* Whether the cluster has two image hosts with a witness or fencing, and nobody has asked for a
 * number of replicas. The default of three then lacks no host. */
bool setup_is_complete_pair(struct cluster *c, const struct tolerance *t);

#endif
