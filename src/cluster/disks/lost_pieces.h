/* A host that gives up a failed disk also gives up the pieces of unfinished uploads that need it.
 * It stops listing them, so that clients send them again. Private to cluster/; control loop. */
#ifndef CLUSTER_DISKS_LOST_PIECES_H
#define CLUSTER_DISKS_LOST_PIECES_H

#include "cluster/internal.h"

/* @cb runs later. With status 0 the change is durable. */
typedef void (*lost_pieces_cb)(void *arg, int status);
void lost_pieces_forget(struct cluster *c, lost_pieces_cb cb, void *arg);

#endif
