/* Lets uploads do without a host that runs, but to which nobody can send (skipping.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_SKIPPING_H
#define CLUSTER_SKIPPING_H

#include "cluster/internal.h"

struct skipping *skipping_new(void);   /* release it with free() */
void skipping_duty(struct cluster *c); /* leader */

#endif
