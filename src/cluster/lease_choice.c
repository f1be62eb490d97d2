/* Which host should be the admin endpoint. Any image host can be, but clients are served badly by
 * one that they cannot reach, that cannot commit or pass uploads on, or whose disk hangs. So the
 * leader ranks the hosts by their worst flaw, and moves the role when another host has a lesser one
 * than the holder.
 */
#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/lease_private.h"
#include "cluster/status/hung_disks.h"
#include "cluster/probes/reach.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"

static enum flaw flaw_of(struct cluster *c, const struct placement_host *h)
{
    if (reach_cut(c, h->id) || endpoint_unfit(c, h->id)) {
        return FLAW_NO_CLIENTS;
    }
    if (h->cannot.commit) {
        return FLAW_NO_COMMIT;
    }
    if (hung_disks_any(health_report(c, h->id))) {
        return FLAW_HUNG_DISK;
    }
    if (h->isolated) {
        return FLAW_ISOLATED;
    }
    return h->weight == PLACEMENT_LAST_CHOICE ? FLAW_MAINTENANCE : FLAW_NONE;
}

enum flaw lease_flaw(struct cluster *c, uint64_t host)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == host) {
            return flaw_of(c, &hosts[i]);
        }
    }
    return FLAW_NONE;
}

/* The lowest id wins, so that the choice is always the same, and flawed hosts come last. The leader
 * may have the role, too. */
uint64_t lease_pick(struct cluster *c, uint64_t avoid)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t n = health_hosts(c, hosts);
    for (enum flaw flaw = FLAW_NONE; flaw <= FLAW_NO_CLIENTS; flaw++) {
        uint64_t best = 0;
        for (size_t i = 0; i < n; i++) {
            const struct placement_host *h = &hosts[i];
            if (h->image_role && h->id != avoid && health_fresh(c, h->id) &&
                (h->up || h->id == c->o.self) && (best == 0 || h->id < best) &&
                flaw_of(c, h) == flaw) {
                best = h->id;
            }
        }
        if (best != 0) {
            return best;
        }
    }
    return 0;
}

/* Whether a majority of the voters can commit a change now. A planned move begins with the holder
 * giving the address up. Without such a majority the grant would never follow, and nobody would
 * have the address. */
static bool grant_can_commit(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    unsigned voters = 0, able = 0;
    consensus_status(c->o.consensus, st);
    for (size_t i = 0; i < st->member_count; i++) {
        uint64_t host = raft_id_host(st->members[i].id);
        if (st->members[i].role == CONSENSUS_VOTER) {
            voters++;
            able += health_fresh(c, host) && !health_cannot(c, host).commit &&
                    !hung_disks_system(health_report(c, host));
        }
    }
    free(st);
    return !health_cannot(c, c->o.self).commit && able * 2 > voters;
}

void lease_move_away(struct cluster *c, uint64_t holder)
{
    uint64_t next = lease_pick(c, holder);
    if (holder == 0 || next == 0 || health_cannot(c, next).commit) {
        return; /* such a host would never apply the grant */
    }
    enum flaw flaw = lease_flaw(c, holder), next_flaw = lease_flaw(c, next);
    if (next_flaw == FLAW_NONE && endpoint_borrowed_by(c, next)) {
        lease_move_asking(c, MOVE_BORROWED);
        return;
    }
    if (next_flaw >= flaw) {
        return;
    }
    if (flaw == FLAW_NO_CLIENTS) {
        lease_move_asking(c, endpoint_unfit(c, holder) ? MOVE_NO_ADDRESS : MOVE_OUT_OF_REACH);
    } else if (flaw == FLAW_MAINTENANCE) {
        lease_move_asking(c, MOVE_MAINTENANCE);
    } else if (flaw == FLAW_ISOLATED) {
        lease_move_asking(c, MOVE_ISOLATED);
    } else if (grant_can_commit(c)) {
        lease_move_asking(c, flaw == FLAW_HUNG_DISK ? MOVE_HUNG_DISK : MOVE_NO_COMMIT);
    }
}
