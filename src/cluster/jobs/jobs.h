/* Jobs: the work of the cluster that takes long, as operators see it. There is no store of jobs.
 * Each one is a view of state that exists anyway: a host's record, the order to rebalance, and the
 * reports of replicators and scrubbers. So another leader lists the same jobs under the same ids.
 * Imports are jobs, too; api/v1/jobs.c adds them. Private to cluster/; control loop.
 *
 *   drain-N, repair-N, scrub-N   of the host with id N
 *   index-N                      the check of its chunk index
 *   disk-N-X                     the drain of a disk of that host
 *   rebalance                    there is one at a time
 *   verify-X, backup-X           driven by a client (noted.c) */
#ifndef CLUSTER_JOBS_JOBS_H
#define CLUSTER_JOBS_JOBS_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/json.h"

struct cluster;
struct cluster_op;

/* Args: all (also jobs that have ended). Result: {jobs: [...]}. */
void job_op_list(struct cluster_op *op);
/* Args: id, action ("cancel", "pause" or "resume"). */
void job_op_change(struct cluster_op *op);

struct noted_jobs *noted_jobs_new(void); /* release it with free() */
/* A client goes on with @job: {id, kind, subject, bytes_done?, bytes_total?, ended?}. False:
 * somebody has canceled it. */
bool job_note(struct cluster_op *op, const json_t *job);
void job_op_note(struct cluster_op *op);
void job_op_stop(struct cluster_op *op);
void job_report(struct cluster *c, json_t *report);

/* Who asked for it: a user, or the host whose local socket was used. NULL: unknown. Valid as long
 * as @op. */
const char *job_asker(struct cluster_op *op);

#endif
