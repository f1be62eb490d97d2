/* Where images came from. Private to cluster/. */
#ifndef CLUSTER_ORIGINS_H
#define CLUSTER_ORIGINS_H

#include "cluster/internal.h"

/* Args: id, from, created_at, updated_at (microseconds). */
void origins_op_set(struct cluster_op *op);
/* Args: id. Returns an image of 0 bytes to the status "queued". */
void origins_op_requeue(struct cluster_op *op);
/* Args: id, mirror (the members of the command image.mirror), create, name. */
void origins_op_mirror(struct cluster_op *op);
/* Args: id, base (its merge base; optional). */
void origins_op_promote(struct cluster_op *op);
/* Warns of copied images whose owner at the source has no partner here. */
void origins_warn_unpaired(struct meta_view *view, json_t *list);

#endif
