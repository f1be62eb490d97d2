/* Creates and releases the state of the parts in placement/. Private to cluster/. */
#ifndef CLUSTER_PLACEMENT_PARTS_H
#define CLUSTER_PLACEMENT_PARTS_H

#include "cluster/internal.h"

struct placement_parts *placement_parts_new(struct cluster *c);
void placement_parts_free(struct placement_parts *parts);

#endif
