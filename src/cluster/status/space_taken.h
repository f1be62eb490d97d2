/* The disk space that images really take, with each chunk counted once. It is only displayed, and
 * decides nothing. Control loop. */
#ifndef CLUSTER_STATUS_SPACE_TAKEN_H
#define CLUSTER_STATUS_SPACE_TAKEN_H

#include "cluster/internal.h"

struct space_taken *space_taken_new(void);
void space_taken_free(struct space_taken *taken);
void space_taken_tick(struct cluster *c);
/* Adds `taken_bytes` and `taken_by_host` to @out, as far as they are known. */
void space_taken_render(struct cluster *c, json_t *out);

/* The method status. With `await_count`, a small library is first counted if it has changed. */
void space_taken_op_status(struct cluster_op *op);
/* GET /v1/space and POST /v1/space/preview */
void space_taken_op_show(struct cluster_op *op);
void space_taken_op_preview(struct cluster_op *op);

#endif
