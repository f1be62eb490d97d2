/* What operators ask about hosts: hand over leadership, change a role, remove a host (host_ops.c).
 * Private to cluster/; control loop. */
#ifndef CLUSTER_MEMBERS_HOST_OPS_H
#define CLUSTER_MEMBERS_HOST_OPS_H

#include "cluster/internal.h"

struct departures *departures_new(void); /* release it with free() */
void host_op_transfer(struct cluster_op *op);
void host_op_remove(struct cluster_op *op);
void host_op_role(struct cluster_op *op);
/* The host that has been allowed to give up its data, and is doing so now; 0: none. */
uint64_t host_op_departing(struct cluster *c);

#endif
