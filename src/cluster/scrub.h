/* What operators ask about stored data. */
#ifndef CLUSTER_SCRUB_H
#define CLUSTER_SCRUB_H

#include "cluster/internal.h"

void scrub_report(struct cluster *c, json_t *report); /* every host */
void scrub_op_start(struct cluster_op *op);
void scrub_op_check(struct cluster_op *op);
/* For a method that concerns one host, args.host (id). True: another host was asked, or the request
 * is refused. */
bool scrub_ask_host(struct cluster_op *op, const char *method);

#endif
