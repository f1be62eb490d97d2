/* The operator's side of a host's disks. The host's chunk store owns the list, and the other hosts
 * know it only from reports. Private to cluster/; control loop. */
#ifndef CLUSTER_DISKS_DISKS_H
#define CLUSTER_DISKS_DISKS_H

#include "cluster/internal.h"
#include "tessera/base/buf.h"

/* report.c */
json_t *disks_describe(struct cluster *c); /* this host's disks, as a new reference */
void disks_report(struct cluster *c, json_t *report);
/* Whether the repairs of the host with this @report wait for a failed disk to come back. */
bool disks_awaited(const struct host_report *report);
/* Adds `disks` to a @host of the status, if they are known. */
void disks_show(struct cluster *c, json_t *host);

/* warnings.c: of a @host of the status. Returns whether one of its disks is unusable. */
bool disks_warn(json_t *list, const struct host *host);
/* Whether a disk of @host is full for another reason than its blocks. disks_warn names that. */
bool disks_limited(const struct host *host);
/* Whether @host has disks that work, but may put new chunks on none of them. */
bool disks_all_closed(const struct host *host);
struct volume_warnings *volume_warnings_new(void);
void volume_warnings_free(struct volume_warnings *warnings);
void disks_report_volumes(struct cluster *c, json_t *report);
/* Replaces the warnings about this host's volumes with @given: [{code, message}]. */
int disks_set_volume_warnings(struct cluster *c, const json_t *given, struct err *err);

/* change.c: the methods behind api/v1/disks.c. Each answers as disks_op_list does. */
void disks_op_list(struct cluster_op *op);
void disks_op_add(struct cluster_op *op);
void disks_op_adopt(struct cluster_op *op);
void disks_op_drain(struct cluster_op *op);
void disks_op_remove(struct cluster_op *op);
void disks_op_refetch(struct cluster_op *op);
void disks_op_volumes(struct cluster_op *op);

/* loss_check.c, on the leader: succeeds if no image needs the failed disks of the asking host. */
void disks_op_loss_check(struct cluster_op *op);

#endif
