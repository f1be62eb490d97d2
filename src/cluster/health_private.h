/* The state of health.c. */
#ifndef CLUSTER_HEALTH_PRIVATE_H
#define CLUSTER_HEALTH_PRIVATE_H

#include "cluster/health.h"

struct health {
    struct host_seen seen[CLUSTER_HOSTS_MAX];
    size_t count;
    uint64_t last_serial;
    struct host_work cannot; /* as in this host's own last report */
};

#endif
