/* What a host's report says about disks on which requests would wait for ever. Each of several
 * image disks has a time limit, so a hang there is an ordinary failure, and does not count here.
 * Pure. */
#ifndef CLUSTER_STATUS_HUNG_DISKS_H
#define CLUSTER_STATUS_HUNG_DISKS_H

#include "tessera/cluster/host_report.h"

/* The disk of the log and the store has not taken the last probe's write. */
bool hung_disks_system(const struct host_report *report);
/* The same holds for that disk, or for the host's only image disk. */
bool hung_disks_any(const struct host_report *report);

#endif
