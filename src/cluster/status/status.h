/* The status of the cluster, as this host sees it (status.c). Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_STATUS_H
#define CLUSTER_STATUS_STATUS_H

#include "cluster/internal.h"

void status_op(struct cluster_op *op);
void status_op_hosts(struct cluster_op *op);
/* The warnings of now, as a new reference. It also updates the four answers (service_watch.h).
 * NULL: the hosts' records cannot be read. */
json_t *status_warnings(struct cluster *c);

#endif
