/* Whether the cluster is at rest, and if not, what each host still has to do. Private to cluster/;
 * control loop. */
#ifndef CLUSTER_STATUS_BACKLOG_H
#define CLUSTER_STATUS_BACKLOG_H

struct cluster_op;

/* Asks all hosts. The result is {at_rest, applied, backlog: [{host, work, text}]}. */
void backlog_op_cluster(struct cluster_op *op);
/* This host's part of that: {applied, now_ms, work: [name]}. */
void backlog_op_host(struct cluster_op *op);

#endif
