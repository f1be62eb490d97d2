/* The leader's duties for imports (imports.c). Private to cluster/; control loop. */
#ifndef CLUSTER_IMPORTS_H
#define CLUSTER_IMPORTS_H

#include "cluster/internal.h"

struct imports *imports_new(void); /* release it with free() */
/* Leader: moves the imports of hosts that are down, and deletes old staged data and old tasks. */
void imports_duty(struct cluster *c);
/* This host does not lead any more, and forgets how long staged data has waited. */
void imports_forget(struct cluster *c);

#endif
