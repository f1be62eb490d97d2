/* What a host's report says about disks that it cannot use. Nobody knows what is on such a disk,
 * whatever the records say. Private to cluster/. Each @report may be NULL. */
#ifndef CLUSTER_PLACEMENT_FAILED_DISKS_H
#define CLUSTER_PLACEMENT_FAILED_DISKS_H

#include "tessera/base/json.h"

bool failed_disks_any(const json_t *report);
/* Appends their paths to the array @paths. */
void failed_disks_name(const json_t *report, json_t *paths);
/* Whether the host still has the manifests of all that is on them: it has read them since its
 * start, and has another disk in use. */
bool failed_disks_known(const json_t *report);
/* Changes when a disk is added or removed, fails or returns. */
uint64_t failed_disks_stamp(const json_t *report);

#endif
