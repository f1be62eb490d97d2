/* What a host's report says about disks that it cannot use. Nobody knows what is on such a disk,
 * whatever the records say. Private to cluster/.  */
#ifndef CLUSTER_PLACEMENT_FAILED_DISKS_H
#define CLUSTER_PLACEMENT_FAILED_DISKS_H

#include "tessera/cluster/host_report.h"

bool failed_disks_any(const struct host_report *report);
/* Appends their paths to the array @paths. */
void failed_disks_name(const struct host_report *report, json_t *paths);
/* Whether the host still has the manifests of all that is on them: it has read them since its
 * start, and has another disk in use. */
bool failed_disks_known(const struct host_report *report);
/* Changes when a disk is added or removed, fails or returns. */
uint64_t failed_disks_stamp(const struct host_report *report);

#endif
