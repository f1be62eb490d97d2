/* The duties judge the hosts of this moment, and the tolerance those of a status. Both get their
 * flaws from this list, so they cannot disagree about what a report means. */
#include "cluster/fitness/flaws.h"

#include "tessera/base/assert.h"
#include "tessera/cluster.h"

unsigned flaws_reported(const struct host *record, const struct host_report *report)
{
    const struct {
        unsigned flaw;
        bool found;
    } facts[] = {
        {FLAW_MAINTENANCE, record != NULL && record->in_maintenance},
        {FLAW_DRAINED, record != NULL && host_has_drain(record)},
        {FLAW_SKIPPED, record != NULL && record->skipped},
        {FLAW_TOO_OLD, report->too_old},
        {FLAW_HALTED, report->stopped},
        {FLAW_DAMAGED, report->damaged_records > 0},
        {FLAW_SLOW_LOG, report->sync_ms >= SYNC_SLOW_MS},
        {FLAW_SYSTEM_DISK_HANGS, report->system_disk_hangs},
        {FLAW_IMAGE_DISK_HANGS, report->image_disk_hangs},
        {FLAW_DISK_IN_DOUBT, report->disk_in_doubt},
        {FLAW_NO_IMAGE_DISK, report->disks_failed},
        {FLAW_KEYSTONE_FAILS, report->keystone_fails},
        {FLAW_NO_KEYSTONE, report->keystone_fails && report->verdicts[VERDICT_NO_KEYSTONE]},
        {FLAW_UNREACHABLE, report->verdicts[VERDICT_UNREACHABLE]},
        {FLAW_UNCONFIRMED, report->verdicts[VERDICT_UNCONFIRMED]},
        {FLAW_ISOLATED, report->verdicts[VERDICT_ISOLATED]},
        {FLAW_CLOSED, report->verdicts[VERDICT_CLOSED]},
        {FLAW_DEAF, report->verdicts[VERDICT_DEAF]},
    };
    unsigned flaws = 0;
    for (size_t i = 0; i < array_len(facts); i++) {
        flaws |= facts[i].found ? facts[i].flaw : 0;
    }
    return flaws;
}

unsigned flaws_shown(const struct host *host)
{
    const struct placement_host place = {.up = host->state == HOST_UP,
                                         .image_role = host->role == HOST_IMAGE,
                                         .cannot = host->report.cannot,
                                         .flaws = flaws_reported(host, &host->report)};
    return fitness_flaws(&place) | (host->report.endpoint_unfit ? FLAW_NO_ADDRESS : 0);
}
