/* The exchange of reports between each host and the leader (report.c). Private to cluster/; control
 * loop. */
#ifndef CLUSTER_REPORT_H
#define CLUSTER_REPORT_H

#include "cluster/internal.h"
#include "tessera/model/silence.h"

struct reports *reports_new(void);
void reports_free(struct reports *reports);
void report_send(struct cluster *c);         /* every host, every REPORT_EVERY_MS */
void report_received(struct cluster_op *op); /* leader */
void report_pull(struct cluster *c);         /* leader: asks hosts whose reports do not arrive */
/* For how long this host has followed a leader without getting the reports of the others. */
uint64_t report_unanswered_ms(struct cluster *c);

#endif
