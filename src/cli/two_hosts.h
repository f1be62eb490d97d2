/* What the command does for a cluster of two hosts (docs/two-hosts.md). */
#ifndef CLI_TWO_HOSTS_H
#define CLI_TWO_HOSTS_H

#include "cli/doctor.h"

int cmd_cluster_takeover(struct cli *cli);
/* Tries the status call of the host's fence_hook, if it has one. */
void doctor_fence(struct doctor *d);

#endif
