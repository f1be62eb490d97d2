/* What the plan must know about the hosts, from their records and their reports to the leader. */
#include <string.h>

#include "cluster/abilities.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/failed_disks.h"
#include "cluster/placement/planner.h"
#include "tessera/base/str.h"

/* Room that a host keeps free. */
static const int64_t reserve_bytes = 64 * 1024 * 1024;

const char planner_unheard[] =
    "the leader has not heard from all hosts yet, so it cannot tell: try "
    "again, and see `tessera status` if that lasts";

int64_t planner_room(int64_t available_bytes)
{
    return available_bytes < 0               ? -1
           : available_bytes > reserve_bytes ? available_bytes - reserve_bytes
                                             : 0;
}

static void read_host(struct cluster *c, const struct placement_host *known, const json_t *record,
                      struct plan_host *out)
{
    const struct host_seen *seen = health_seen(c, known->id);
    const json_t *report = seen != NULL ? seen->report : NULL;
    const char *disk = json_str(report, "disk");
    bool resting = hosts_resting(record);
    *out = (struct plan_host){.id = known->id, .up = known->up};
    (void)str_copy(out->zone, sizeof(out->zone), known->zone);
    out->leaving = hosts_leaving(record);
    out->lost = known->lost && !resting;
    out->closed = known->weight == 0 || out->leaving || resting || hosts_paused(record);
    /* Records say what was true before. Only a recent report says what is true now. */
    bool heard = known->up && report != NULL && health_fresh(c, known->id);
    out->readable = heard && (disk == NULL || strcmp(disk, "gone") != 0);
    out->steady = out->sure = heard && disk == NULL && !resting;
    out->blind = failed_disks_any(report);
    out->full = json_int(report, "replicas_no_room", 0) > 0;
    out->capacity = known->total_bytes;
    out->room = planner_room(known->available_bytes);
}

/* A new leader has no reports, not even its own. Hosts that are down send none. */
static bool is_heard(struct cluster *c, uint64_t id)
{
    const struct host_seen *seen = health_seen(c, id);
    return id == c->o.self ? seen != NULL && seen->report != NULL : !health_awaited(c, id);
}

/* Hosts before version 0.3 drop a surplus replica although nobody has read those that stay. So
 * while there is such a host, no host counts as sure, and surplus replicas stay. */
static bool is_careful(struct cluster *c, const struct placement_host *known)
{
    const struct host_seen *seen = health_seen(c, known->id);
    return !known->up || seen == NULL || seen->report == NULL ||
           json_bool(seen->report, "verified_drops", false);
}

json_t *planner_outdated(struct cluster *c)
{
    struct placement_host known[CLUSTER_HOSTS_MAX];
    json_t *names = json_array(), *records = hosts_read(c);
    size_t count = records != NULL ? health_hosts(c, known) : 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = json_str(hosts_by_id(records, known[i].id), "name");
        if (!is_careful(c, &known[i]) && abilities_report(c, known[i].id) != NULL && name != NULL) {
            (void)json_array_append_new(names, json_string(name));
        }
    }
    json_decref(records);
    return names;
}

size_t planner_hosts(struct cluster *c, struct plan_host out[CLUSTER_HOSTS_MAX])
{
    struct placement_host known[CLUSTER_HOSTS_MAX];
    json_t *records = hosts_read(c);
    size_t count = records != NULL ? health_hosts(c, known) : 0, n = 0;
    bool careful = true;
    for (size_t i = 0; i < count; i++) {
        if (!is_heard(c, known[i].id)) {
            n = 0; /* the host's state may change within a moment */
            break;
        }
        careful = careful && is_careful(c, &known[i]);
        const json_t *record = hosts_by_id(records, known[i].id);
        if (known[i].image_role && record != NULL) {
            read_host(c, &known[i], record, &out[n++]);
        }
    }
    json_decref(records);
    for (size_t i = 0; i < n; i++) {
        out[i].sure = out[i].sure && careful;
    }
    return n;
}

unsigned planner_replicas(struct cluster *c)
{
    return cluster_replicas(c->o.meta, c->o.replicas);
}

unsigned planner_least(struct cluster *c)
{
    return c->o.write_replicas > 0 ? c->o.write_replicas : 1;
}
