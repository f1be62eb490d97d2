/* The state of rejoin.c. */
#ifndef CLUSTER_MEMBERS_REJOIN_PRIVATE_H
#define CLUSTER_MEMBERS_REJOIN_PRIVATE_H

#include "cluster/host_notes.h"
#include "cluster/members/rejoin.h"

struct rejoin {
    /* The index at which the stores are compared. The leader chooses it, and tells the others. */
    uint64_t check_index;
    uint64_t check_next_ms;     /* leader: when it chooses the next one */
    struct host_notes diverged; /* leader: 1 if a host's store differed at the last comparison */
};

#endif
