/* A raft id names one incarnation of a host. A host gets the next one whenever it returns without
 * its log, so that no vote or entry of its earlier self counts for it. Thread: any. */
#ifndef TESSERA_BASE_RAFT_ID_H
#define TESSERA_BASE_RAFT_ID_H

#include <stdint.h>

enum { RAFT_ID_INCARNATION_BITS = 16, RAFT_ID_INCARNATION_MAX = UINT16_MAX };

static inline uint64_t raft_id_of(uint64_t host, uint64_t incarnation)
{
    return host << RAFT_ID_INCARNATION_BITS | incarnation;
}

static inline uint64_t raft_id_host(uint64_t raft_id)
{
    return raft_id >> RAFT_ID_INCARNATION_BITS;
}

static inline uint64_t raft_id_incarnation(uint64_t raft_id)
{
    return raft_id & RAFT_ID_INCARNATION_MAX;
}

#endif
