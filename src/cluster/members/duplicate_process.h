/* Makes sure that each identity has one process (duplicate_process.c). Private to cluster/; control
 * loop. */
#ifndef CLUSTER_MEMBERS_DUPLICATE_PROCESS_H
#define CLUSTER_MEMBERS_DUPLICATE_PROCESS_H

#include "cluster/internal.h"

struct duplicate_process *duplicate_process_new(void); /* release it with free() */
void duplicate_process_tell(struct cluster *c,
                            json_t *args); /* added to what this host sends to the leader */
bool duplicate_process_refuses(struct cluster_op *op); /* true: the request was answered */
/* Learns from the leader's table. */
void duplicate_process_learn(struct cluster *c, uint64_t host, bool up, int64_t age_ms,
                             const json_t *report);
bool duplicate_process_rejoin_refused(struct cluster *c, uint64_t host); /* leader */
void duplicate_process_report(struct cluster *c, json_t *report);
void duplicate_process_watch(struct cluster *c); /* every REPORT_EVERY_MS */
bool duplicate_process_twice(struct cluster *c,
                             uint64_t host); /* leader: some host saw two processes */
void duplicate_process_forget(struct cluster *c, uint64_t host); /* it has left the cluster */

#endif
