/* The wait of a planned stop for hosts that fetch images which only this host has. Private to
 * cluster/; control loop. */
#ifndef CLUSTER_ONLY_COPIES_H
#define CLUSTER_ONLY_COPIES_H

#include "cluster/internal.h"

/* @cb runs when there is nothing more to wait for, and after @limit_ms at the latest. It may run
 * inside this call. */
void only_copies_wait(struct cluster *c, uint64_t limit_ms, void (*cb)(void *arg), void *arg);

#endif
