/* What the command does for a cluster of two hosts (docs/two-hosts.md). */
#ifndef CLI_CLUSTER_TWO_HOSTS_H
#define CLI_CLUSTER_TWO_HOSTS_H

#include "cli/health/doctor.h"

enum hook_trial { HOOK_NOT_TRIED, HOOK_WORKS, HOOK_FAILS };
/* Tries the status call of the host's fence_hook, if it has one. */
enum hook_trial two_hosts_check_fence(struct doctor *d);

#endif
