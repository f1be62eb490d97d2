/* The table of methods, and how a request gets to the host that must answer it (calls.c). Private
 * to cluster/; control loop. */
#ifndef CLUSTER_CALLS_H
#define CLUSTER_CALLS_H

#include "cluster/internal.h"

enum { CALLS_PASSED_ON_MS = 8000 }; /* for so long a host waits for the leader's answer */

void calls_serve(struct cluster *c);
void calls_start(struct cluster_op *op, const char *name, bool may_pass);
void calls_control(void *arg, struct peer_request *req);

#endif
