/* The state of duplicate_process.c. */
#ifndef CLUSTER_MEMBERS_DUPLICATE_PROCESS_PRIVATE_H
#define CLUSTER_MEMBERS_DUPLICATE_PROCESS_PRIVATE_H

#include "cluster/members/duplicate_process.h"

/* What was last seen of a host's process. */
struct life {
    uint64_t raft_id, mark, starts;
    uint64_t former;   /* the mark of the process before this one */
    uint64_t applied;  /* the highest index that it said it had applied, in any life */
    uint64_t heard_ms; /* when it was known to be alive; 0: its connection has ended since */
    uint64_t gone_ms;  /* when the connection ended */
    /* the process that was refused because another one was alive, and since when */
    uint64_t live_mark, live_since_ms;
    uint64_t asked_ms, twice_ms;
};

struct duplicate_process {
    struct life lives[CLUSTER_HOSTS_MAX];
    size_t count;
    /* This process is being refused because another one is alive: since when, and when last. */
    uint64_t refused_since_ms, refused_ms;
};

#endif
