/* What operators ask about placements (calls.c has the table of methods). Private to cluster/. */
#ifndef CLUSTER_PLACEMENT_ORDERS_H
#define CLUSTER_PLACEMENT_ORDERS_H

#include <stdbool.h>

struct cluster;
struct cluster_op;

/* drain.c */
void drain_op_start(struct cluster_op *op);
void drain_op_pause(struct cluster_op *op);
void drain_op_show(struct cluster_op *op);
void drain_op_maintenance(struct cluster_op *op);

/* stop_check.c */
void stop_op_check(struct cluster_op *op);

/* rebalance.c */
void rebalance_op_show(struct cluster_op *op);
void rebalance_op_start(struct cluster_op *op);
void rebalance_op_cancel(struct cluster_op *op);
void rebalance_op_pause(struct cluster_op *op);
void rebalance_op_resume(struct cluster_op *op);

/* image_replicas.c */
void image_replicas_op_set(struct cluster_op *op);

#endif
