/* What a host without a quorum still allows. The API decides by it, and the status reports it. */
#include "tessera/cluster.h"
#include "tessera/consensus/timing.h"

/* An election is no reason to refuse logins. */
bool cluster_stale_lasts(const struct cluster_health *health)
{
    return !health->ready && health->stale_ms > timing_ms(TIMING_QUORUM_GONE, health->election_ms);
}

static bool is_within(const struct cluster_health *health, struct stale_limit limit)
{
    return (health->survivor && !limit.given) || health->stale_ms <= (uint64_t)limit.max_ms;
}

struct stale_access cluster_stale_access(const struct cluster_health *health,
                                         const struct stale_limits *limits)
{
    if (health->uninformed) {
        return (struct stale_access){
            .logins = limits->keystone,
            .why = "this host lacks changes that the others have, which may revoke access"};
    }
    bool reads = limits->reads.max_ms > 0 && is_within(health, limits->reads);
    bool rights = is_within(health, limits->rights);
    bool logins = health->survivor ? reads && rights : !cluster_stale_lasts(health);
    struct stale_access access = {
        .rights = rights,
        .logins = limits->keystone || logins,
        .public_images = reads,
        .private_images = reads && (rights || limits->keystone),
        .shared_images = reads && rights,
    };
    if (!reads) {
        access.why = "this host has had no quorum for longer than stale_reads_max";
    } else if (!rights) {
        access.why = "this host has had no quorum for longer than stale_rights_max";
    } else if (!access.logins) {
        access.why = "this host has no quorum, and cannot tell whether access was revoked";
    }
    return access;
}
