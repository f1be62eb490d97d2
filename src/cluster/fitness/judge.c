/* Records, reports and probes give facts about a host. They become its flaws here, and whoever
 * chooses a host looks these up in the table of fitness.c. Other threads get them through
 * cluster_load and cluster_health. */
#include "cluster/fitness/judge.h"

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/probes/reach.h"
#include "tessera/base/assert.h"

void judge_host(struct cluster *c, const struct host *record, struct placement_host *h)
{
    const struct host_report *report = health_report(c, h->id);
    const struct {
        enum flaw flaw;
        bool found;
    } facts[] = {
        {FLAW_UNHEARD, c->leader && !health_fresh(c, h->id)},
        {FLAW_STOPPING, health_stops(c, h->id)},
        {FLAW_MAINTENANCE, record != NULL && record->in_maintenance},
        {FLAW_DRAINED, record != NULL && host_has_drain(record)},
        {FLAW_HALTED, report->stopped},
        {FLAW_DAMAGED, report->damaged_records > 0},
        {FLAW_SLOW_LOG, report->sync_ms >= SYNC_SLOW_MS},
        {FLAW_SYSTEM_DISK_HANGS, report->system_disk_hangs},
        {FLAW_IMAGE_DISK_HANGS, report->image_disk_hangs},
        {FLAW_DISK_IN_DOUBT, report->disk_in_doubt},
        {FLAW_NO_IMAGE_DISK, report->disks_failed},
        {FLAW_UNREACHABLE, report->verdicts[VERDICT_UNREACHABLE]},
        {FLAW_API_MISSED, h->id != c->o.self && !reach_api_answered(c, h->id)},
        {FLAW_NO_ADDRESS, endpoint_unfit(c, h->id)},
        {FLAW_ISOLATED, report->verdicts[VERDICT_ISOLATED]},
    };
    h->cannot = health_cannot(c, h->id);
    h->space.form = cluster_host_form(c->o.load, report);
    h->flaws = 0;
    for (size_t i = 0; i < array_len(facts); i++) {
        h->flaws |= facts[i].found ? facts[i].flaw : 0;
    }
}

/* This host runs, whatever its record says. */
static unsigned flaws_of(const struct cluster *c, struct placement_host *h)
{
    h->up = h->up || h->id == c->o.self;
    return fitness_flaws(h);
}

unsigned judge_flaws(struct cluster *c, uint64_t host)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == host) {
            return flaws_of(c, &hosts[i]);
        }
    }
    return 0;
}

/* Among equals the lowest id wins, so that the choice is always the same. */
uint64_t judge_pick_holder(struct cluster *c, uint64_t avoid)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    uint64_t best = 0;
    unsigned best_rank = FITNESS_EXCLUDED;
    for (size_t i = 0; i < count; i++) {
        unsigned rank = fitness_rank(DUTY_HOLD_ADDRESS, flaws_of(c, &hosts[i]));
        bool better = rank < best_rank || (rank == best_rank && hosts[i].id < best);
        if (better && hosts[i].id != avoid) {
            best = hosts[i].id;
            best_rank = rank;
        }
    }
    return best;
}
