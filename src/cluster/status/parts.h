/* Creates and releases the state of the parts in status/. Private to cluster/. */
#ifndef CLUSTER_STATUS_PARTS_H
#define CLUSTER_STATUS_PARTS_H

#include "cluster/internal.h"

struct status_parts *status_parts_new(void);
void status_parts_free(struct status_parts *parts);

#endif
