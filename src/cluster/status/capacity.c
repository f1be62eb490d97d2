#include "cluster/status/capacity.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/planner.h"
#include "cluster/status/image_room.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/repair/room.h"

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

/* --- the loss of a host --------------------------------------------------------------------- */

struct spaces {
    const char *names[CLUSTER_HOSTS_MAX];
    int64_t limits[CLUSTER_HOSTS_MAX]; /* how much image data each would hold when repairs stop */
    int64_t stored;                    /* on all of them */
    size_t count;
};

/* planner_stored counts each chunk in full if a disk also has other files. Returns the part of that
 * estimate which can be image data, according to the records of packed and sparse images. */
static double packed_share(struct cluster *c, const struct hosts *records)
{
    const struct image_sums *sums = image_room_sums(c);
    double estimate = 0;
    hosts_each(host, records) {
        estimate += (double)planner_stored(c, health_report(c, host->id));
    }
    bool smaller =
        sums != NULL && sums->stored_bytes < sums->bytes && (double)sums->replica_bytes < estimate;
    return smaller && estimate > 0 ? (double)sums->replica_bytes / estimate : 1;
}

/* False: a host is down, is being drained or has not reported, so the sums would mislead. */
static bool read_spaces(struct cluster *c, const struct hosts *records, bool line,
                        struct spaces *out)
{
    double share = packed_share(c, records);
    hosts_each(host, records) {
        const struct host_report *report = health_report(c, host->id);
        if (host->role != HOST_IMAGE || out->count == CLUSTER_HOSTS_MAX) {
            continue;
        }
        if (host->state != HOST_UP || host->leaving || !knows_space(report)) {
            return false;
        }
        int64_t stored = (int64_t)((double)planner_stored(c, report) * share);
        int64_t room = planner_room(report->available_bytes);
        out->stored += stored;
        out->names[out->count] = host->name;
        out->limits[out->count++] =
            stored + (line ? room_before_line(room, report->total_bytes) : room);
    }
    return true;
}

void capacity_note(struct cluster *c, const struct hosts *records, json_t *notes)
{
    struct spaces s = {0};
    buf_auto_t names = {0};
    size_t named = 0;
    unsigned replicas = planner_replicas(c);
    /* A single replica leaves nothing to copy, and with one on each host there is nowhere to. */
    if (records == NULL || replicas < 2 ||
        !read_spaces(c, records, room_stops_at_line(replicas - 1, planner_least(c)), &s) ||
        s.count <= replicas) {
        return;
    }
    for (size_t i = 0; i < s.count; i++) {
        int64_t limit = s.limits[i];
        s.limits[i] = 0;
        if (capacity_usable(s.limits, s.count, replicas) < s.stored / replicas) {
            (void)buf_printf(&names, "%s%s", named++ > 0 ? " or " : "", s.names[i]);
        }
        s.limits[i] = limit;
    }
    if (names.data != NULL) {
        warning_add(notes, (struct warning){.code = "NO_ROOM_TO_REPLACE"},
                    "if %s is lost, its replicas would not all fit on the other hosts, so some "
                    "images would have one fewer until you add a disk or a host",
                    named == s.count ? "a host" : names.data);
    }
}

void capacity_warnings(const struct hosts *hosts, json_t *list)
{
    hosts_each(host, hosts) {
        int64_t count = json_int(host->report.json, "replicas_at_line", 0);
        char images[COUNT_TEXT];
        if (!host->leader || count <= 0) {
            continue;
        }
        json_t *warning = warning_add(
            list, (struct warning){.code = WARNING_REPLICAS_LOW, .reason = "near_full"},
            "the lost replicas of %s are not replaced: repair stops at the near-full line, so that "
            "there is still room for uploads",
            str_count(images, count, "image"));
        json_set_int(warning, "count", count);
        json_set_str(warning, "remedy",
                     "Bring the lost host back, add a disk or a host, or delete images.");
    }
}
