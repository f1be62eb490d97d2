#include "cluster/status/capacity.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/planner.h"
#include "tessera/base/assert.h"

static int largest_first(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left < right) - (left > right);
}

/* A host holds at most one replica of everything. So the space beyond that is of no use, and the
 * smaller hosts must share the remaining replicas. */
int64_t capacity_usable(const int64_t *spaces, size_t count, unsigned replicas)
{
    int64_t sorted[CLUSTER_HOSTS_MAX], rest = 0;
    tsr_assert(replicas >= 1 && replicas <= count && count <= array_len(sorted));
    memcpy(sorted, spaces, count * sizeof(*spaces));
    qsort(sorted, count, sizeof(*sorted), largest_first);
    for (size_t i = 0; i < count; i++) {
        rest += sorted[i];
    }
    for (size_t i = 0; replicas > 1 && sorted[i] > rest / replicas; i++) {
        rest -= sorted[i];
        replicas--;
    }
    return rest / replicas;
}

static bool knows_space(const struct host_report *report)
{
    return report->available_bytes >= 0 && report->available_bytes <= report->total_bytes &&
           report->total_bytes <= INT64_MAX / CLUSTER_HOSTS_MAX;
}

struct capacity capacity_read(struct cluster *c)
{
    int64_t totals[CLUSTER_HOSTS_MAX], rooms[CLUSTER_HOSTS_MAX];
    unsigned count = 0, wanted = planner_replicas(c);
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return (struct capacity){0};
    }
    hosts_each(host, hosts) {
        const struct host_report *report = health_report(c, host->id);
        if (host->role == HOST_IMAGE && !host->leaving && knows_space(report) &&
            count < CLUSTER_HOSTS_MAX) {
            totals[count] = report->total_bytes;
            rooms[count++] = planner_room(report->available_bytes);
        }
    }
    struct capacity capacity = {.replicas = wanted < count ? wanted : count};
    if (capacity.replicas > 0) {
        capacity.total_bytes = capacity_usable(totals, count, capacity.replicas);
        capacity.free_bytes = capacity_usable(rooms, count, capacity.replicas);
    }
    return capacity;
}

json_t *capacity_render(struct capacity capacity)
{
    if (capacity.replicas == 0) {
        return json_null();
    }
    json_t *out = json_object();
    json_set_int(out, "total_bytes", capacity.total_bytes);
    json_set_int(out, "free_bytes", capacity.free_bytes);
    json_set_int(out, "replicas", capacity.replicas);
    return out;
}
