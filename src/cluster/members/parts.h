/* Creates and releases the state of the parts in members/. Private to cluster/. */
#ifndef CLUSTER_MEMBERS_PARTS_H
#define CLUSTER_MEMBERS_PARTS_H

#include "cluster/internal.h"

struct members_parts *members_parts_new(void);
void members_parts_free(struct members_parts *parts);

#endif
