/* A host fetches a replica for a repair or for a move. During a move the image keeps all of its
 * replicas, so a rebalance or a drain is a job and no warning. The host's report tells the two
 * apart. */
#include "cluster/status/fetching.h"

#include "cluster/disks/disks.h"
#include "cluster/placement/planner.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"

/* Whether an image is in too few zones until @host has it. FEW_ZONES counts on that replica
 * already, so nothing else would warn. */
static bool mends_zones(const struct tolerance *t, uint64_t host)
{
    for (size_t i = 0; i < t->group_count; i++) {
        struct image_group present = t->groups[i];
        present.awaited = 0;
        if ((t->groups[i].awaited & host) != 0 && (tolerance_lacks(t, &present) & LACK_ZONE) != 0) {
            return true;
        }
    }
    return false;
}

void fetching_warn(json_t *list, const struct tolerance *t, const struct host *host)
{
    const struct host_report *report = &host->report;
    bool no_room = report->replicas_no_room > 0;
    int64_t count = report->replicas_missing;
    if (count <= 0 || report->disk != REPORT_DISK_OK || report->disk_full != NULL ||
        disks_awaited(report)) {
        return; /* a warning about the disk says more */
    }
    int64_t moves = json_int(report->json, "replicas_moving", 0);
    if (moves > 0 && !no_room && !mends_zones(t, tolerance_host(t, host->id))) {
        count -= moves;
    }
    if (count <= 0) {
        return;
    }
    char replicas[COUNT_TEXT];
    struct warning w = {
        .code = WARNING_REPLICAS_LOW, .host = host->name, .reason = no_room ? "no_room" : NULL};
    (void)str_count(replicas, count, "replica");
    if (host->state != HOST_UP) {
        warning_add(list, w, "host %s lacked %s when it last reported", host->name, replicas);
    } else {
        warning_add(list, w, "host %s is still fetching %s%s", host->name, replicas,
                    no_room ? ", but lacks the room to finish" : "");
    }
}

void fetching_note(struct cluster *c, json_t *notes)
{
    json_auto_t *order = planner_order(c);
    if (planner_is_running(order) || planner_is_paused(order)) {
        warning_add(notes, (struct warning){.code = "REBALANCE"},
                    "a rebalance %s, and `tessera job list` shows how far it is",
                    planner_is_paused(order) ? "is paused" : "has not ended yet");
    }
}
