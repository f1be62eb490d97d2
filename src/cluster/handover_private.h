/* The state of handover.c. */
#ifndef CLUSTER_HANDOVER_PRIVATE_H
#define CLUSTER_HANDOVER_PRIVATE_H

#include "cluster/handover.h"

struct handover {
    bool running;             /* consensus is transferring the leadership */
    uint64_t next_ms;         /* no attempt begins before this time */
    uint64_t slow_since_ms;   /* since when the disk of this host's log is slow; 0: it is not */
    bool cut_off;             /* that is the reason for the present or last attempt */
    uint64_t cut_off_next_ms; /* before this time, it is no reason */
};

#endif
