/* Creates and releases the state of the parts in probes/. Private to cluster/. */
#ifndef CLUSTER_PROBES_PARTS_H
#define CLUSTER_PROBES_PARTS_H

#include "cluster/internal.h"

struct probes_parts *probes_parts_new(void);
void probes_parts_free(struct probes_parts *parts);

#endif
