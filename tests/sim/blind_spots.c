/* Runs with blind spots: the faults go beyond what the cluster promises to survive. Logs are rolled
 * back and last copies are destroyed, so images may be forgotten or lost. But no host may delete
 * what is left of them (owed.c). */
#include <string.h>

#include "fault.h"
#include "owed.h"
#include "tessera/model/warning_codes.h"

enum { HEAL_MS = 150000, REST_MS = 4000 };

bool blind_spots_inflict(struct sim_host *h, enum sim_fault fault)
{
    static bool (*const inflict[FAULT_COUNT])(struct sim_host *) = {
        [FAULT_late_disk] = fault_late_disk,
        [FAULT_moved_disk] = fault_moved_disk,
        [FAULT_old_host] = fault_old_host,
        [FAULT_old_disk] = fault_old_disk,
        [FAULT_old_data_dir] = fault_old_data_dir,
        [FAULT_old_cluster] = fault_old_cluster,
        [FAULT_bad_manifest] = fault_bad_manifest,
        [FAULT_read_burst] = fault_read_burst,
        [FAULT_advice] = fault_advice,
        [FAULT_orphans] = fault_orphans,
    };
    return inflict[fault](h);
}

void blind_spots_prepare(struct world *w)
{
    w->replicas = 1 + (int)world_below(w, 2);
    w->write_replicas = w->replicas;
    w->written_off = true; /* a host that is gone is removed whatever that costs */
}

void blind_spots_start(struct world *w)
{
    w->op_weights[OP_create] *= 2;
    w->op_weights[OP_upload] *= 3;
    w->op_weights[OP_abandon] *= 2;
    operator_tend_disks(w);
}

static bool has_formed(struct world *w)
{
    return !operator_decides(w) && check_formed(w);
}

static bool status_shows_divergence(struct world *w)
{
    struct sim_host *leader = host_leader(w);
    json_auto_t *status = leader != NULL ? operator_ask(leader, "status", NULL) : NULL;
    const json_t *warnings = json_arr(status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *code = json_str_or(json_array_get(warnings, i), "code", "");
        if (strcmp(code, WARNING_STATE_DIVERGED) == 0) {
            return true;
        }
    }
    return false;
}

/* A host that has rejoined since then no longer keeps the cluster from forming. */
static bool has_stopped_over_history(const struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (w->hosts[n].met_history && !w->hosts[n].gone) {
            return true;
        }
    }
    return false;
}

/* Hosts stop when they meet another history of what they have committed. If two leaders of one term
 * wrote the histories, the logs look alike, and only the stores differ. Either may need an operator
 * (docs/recovery.md). The invariant holds all the same. */
static void await_cluster(struct world *w)
{
    char why[200] = "";
    if (!world_wait(w, has_formed, 200, HEAL_MS) &&
        !world_excuse(w, EXCUSE_two_histories,
                      has_stopped_over_history(w) ||
                          (w->voted_twice && status_shows_divergence(w)))) {
        check_settled_why(w, why, sizeof(why));
        world_fail(w, "the cluster does not form within %d s of healing: %s", HEAL_MS / 1000, why);
    }
}

/* A start and a scrub make each host look at all that it has. Then the trash falls due. */
void blind_spots_end(struct world *w)
{
    await_cluster(w);
    w->unscrubbed = false;
    (void)fault_scrub(w);
    world_for(w, REST_MS);
    for (unsigned n = 1; n <= w->host_count; n++) {
        host_crash(&w->hosts[n], SIM_FS_KILL);
        host_restart_after(&w->hosts[n], 50);
    }
    await_cluster(w);
    world_for(w, 3 * REST_MS);
}
