/* Whether the cluster accepts changes as far as this host knows, and what restores that. Private to
 * cluster/; control loop. */
#ifndef CLUSTER_STATUS_QUORUM_H
#define CLUSTER_STATUS_QUORUM_H

#include "tessera/cluster/host.h"
#include "tessera/cluster/tolerance.h"

enum quorum {
    QUORUM_HELD,
    QUORUM_AWAITED, /* this host has just started or joined, and nothing is known to be wrong */
    QUORUM_NO_ROOM,
    QUORUM_LOST,
    QUORUM_LEFT, /* this host was removed, or has stopped its consensus */
};

enum quorum quorum_assess(struct cluster *c, const struct consensus_status *st,
                          const struct tolerance *t);
/* A constant clause. Any thread. */
static inline const char *quorum_describe(enum quorum quorum)
{
    static const char *const texts[] = {
        [QUORUM_HELD] = "this host has a quorum",
        [QUORUM_AWAITED] = "this host was started a moment ago and is looking for the leader",
        [QUORUM_NO_ROOM] = "too few voters have disk space for a quorum",
        [QUORUM_LOST] = "this host has no quorum",
        [QUORUM_LEFT] = "this host no longer takes part in the cluster",
    };
    return texts[quorum];
}

/* Warns if changes are refused or soon may be. */
void quorum_warnings(struct cluster *c, enum quorum quorum, const struct tolerance *t,
                     json_t *list);
/* Whether that host runs without a vote, and has asked to rejoin because it is damaged. */
bool quorum_lacks_damaged(const struct host_report *report);

#endif
