/* A host's disks as JSON, for its reports and for the status. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/disks/disks.h"
#include "cluster/text.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/chunk/disks.h"
#include "tessera/repair/scrubber.h"

/* A scrub goes through the chunks by their hashes, so it is equally far on all disks. Returns -1
 * between two passes. */
static int scrub_percent(const struct cluster *c)
{
    struct scrub_stats st = {0};
    if (c->o.scrubber != NULL && *c->o.scrubber != NULL) {
        scrubber_stats(*c->o.scrubber, &st);
    }
    return st.now.begun_us != 0 ? (int)(st.done / 10) : -1;
}

static void describe_obstacle(struct disk_info *d, json_t *out)
{
    static const char *const names[] = {[OBSTACLE_PERMISSION] = "permission",
                                        [OBSTACLE_OPEN_FILES] = "open-files",
                                        [OBSTACLE_INODES] = "inodes",
                                        [OBSTACLE_QUOTA] = "quota"};
    if (d->swapped || d->obstacle != OBSTACLE_NONE) {
        json_set_str(out, "obstacle", d->swapped ? "swapped" : names[d->obstacle]);
    }
    if (d->obstacle == OBSTACLE_PERMISSION) {
        text_end_whole(d->denied);
        json_set_str(out, "denied", d->denied);
        (void)json_object_set_new(out, "user", json_sprintf("%u:%u", geteuid(), getegid()));
    }
}

static json_t *describe(struct disk_info *d, int scrub)
{
    static const uint8_t never_used[sizeof(d->uuid)];
    bool usable = d->state < DISK_MISSING, measured = usable && d->total_bytes >= 0;
    char id[UUID_TEXT + 1];
    json_t *out = json_object();
    uuid_format(d->uuid, id);
    text_end_whole(d->cause);
    json_set_str(out, "path", d->path);
    json_set_str(out, "id", memcmp(d->uuid, never_used, sizeof(d->uuid)) != 0 ? id : NULL);
    json_set_str(out, "state", disk_state_name(d->state));
    json_set_str(out, "cause", d->cause[0] != '\0' ? d->cause : NULL);
    json_set_bool(out, "usable", usable);
    json_set_bool(out, "drain", d->draining);
    json_set_bool(out, "takes_chunks", d->takes_chunks);
    json_set_int(out, "total_bytes", measured ? d->total_bytes : -1);
    json_set_int(out, "free_bytes", measured ? d->free_bytes : -1);
    json_set_int(out, "used_bytes", measured ? d->total_bytes - d->free_bytes : -1);
    json_set_int(out, "trash_bytes", measured ? d->trash_bytes : -1);
    json_set_int(out, "chunks", (int64_t)d->chunks);
    json_set_int(out, "errors", (int64_t)d->errors);
    json_set_int(out, "scrubbed_bytes", (int64_t)d->scrubbed_bytes);
    describe_obstacle(d, out);
    if (!usable) {
        json_set_int(out, "refetch_in_seconds",
                     d->refetching ? 0 : (int64_t)(d->refetch_in_ms + 999) / 1000);
    } else if (scrub >= 0) {
        json_set_int(out, "scrub_percent", scrub);
    }
    return out;
}

json_t *disks_describe(struct cluster *c)
{
    struct disk_info *disks = tsr_need(malloc(DISKS_MAX * sizeof(*disks)));
    size_t count = c->o.chunks != NULL ? chunks_disks(c->o.chunks, disks) : 0;
    int scrub = scrub_percent(c);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(list, describe(&disks[i], scrub));
    }
    free(disks);
    return list;
}

void disks_report(struct cluster *c, json_t *report)
{
    (void)json_object_set_new(report, "disks", disks_describe(c));
    disks_report_volumes(c, report);
}

bool disks_awaited(const struct host_report *report)
{
    const json_t *disks = report->disks;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        if (json_int(json_array_get(disks, i), "refetch_in_seconds", 0) > 0) {
            return true;
        }
    }
    return false;
}

/* Of a host that is down, only the paths are still true. */
static json_t *outdated(const json_t *reported)
{
    json_t *list = json_array();
    for (size_t i = 0; i < json_array_size(reported); i++) {
        const json_t *disk = json_array_get(reported, i);
        (void)json_array_append_new(list,
                                    json_pack("{s:s?,s:s?,s:s}", "path", json_str(disk, "path"),
                                              "id", json_str(disk, "id"), "state", "unknown"));
    }
    return list;
}

void disks_show(struct cluster *c, json_t *shown)
{
    struct host host = host_decode(shown);
    json_t *reported = host.report.disks;
    if (host.id == c->o.self) {
        (void)json_object_set_new(shown, "disks", disks_describe(c));
    } else if (reported != NULL) {
        (void)json_object_set_new(
            shown, "disks", host.state == HOST_UP ? json_incref(reported) : outdated(reported));
    }
}
