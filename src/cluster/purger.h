/* The leader purges the deleted images whose delay has ended. Private to cluster/. */
#ifndef CLUSTER_PURGER_H
#define CLUSTER_PURGER_H

#include <stdint.h>

#include "tessera/base/id.h"

struct cluster;

struct purger {
    char after[UUID_TEXT + 1]; /* where the walk through the deleted images continues */
    uint64_t next_ms;
    unsigned pending;
    /* The time of day minus the monotonic time, and since when that has not jumped. */
    int64_t base_ms;
    uint64_t steady_since_ms;
};

void purger_duty(struct cluster *c);

#endif
