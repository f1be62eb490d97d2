/* Room for metadata. Each host reports its own, and the leader refuses new images while any voter's
 * store is nearly full. All hosts have the same records, so at MAP_PERCENT of the map there is time
 * to make room before a change fails. A full disk only stops its own host (consensus/disk_full.c).
 *
 * The leader's verdict is "refuse" or "accept". It travels in the answers to reports, so that every
 * host refuses new images itself. */
#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/private.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

enum { SPACE_EVERY_MS = 5000, MAP_PERCENT = 80 };

struct metadata_space {
    struct kv_stat map;  /* of this host's store, as last measured */
    uint64_t measure_ms; /* when it is measured next */
    bool no_creates;     /* new images are refused */
};

struct metadata_space *metadata_space_new(void)
{
    struct metadata_space *space = tsr_need(calloc(1, sizeof(*space)));
    return space;
}

bool metadata_space_short(const struct host_report *report)
{
    int64_t used = report->map_used, bytes = report->map_bytes;
    return bytes > 0 && used >= bytes / 100 * MAP_PERCENT;
}

void metadata_space_report(struct cluster *c, const struct consensus_status *st, json_t *report)
{
    struct metadata_space *space = c->status->metadata_space;
    uint64_t now = cluster_now(c);
    if (now >= space->measure_ms && meta_space(c->o.meta, &space->map) == 0) {
        space->measure_ms = now + SPACE_EVERY_MS; /* it walks the list of free pages */
    }
    json_set_int(report, "map_used", (int64_t)space->map.used_bytes);
    json_set_int(report, "map_bytes", (int64_t)space->map.map_bytes);
    if (st->stopped) {
        json_set_bool(report, "stopped", true);
    }
    if (st->log_full || st->store_full) {
        json_set_str(report, "disk_full", st->log_full ? "log" : "metadata store");
        json_set_bool(report, "no_inodes", st->no_inodes);
    }
}

static void room_set(struct cluster *c, bool refuse)
{
    struct metadata_space *space = c->status->metadata_space;
    if (space->no_creates != refuse) {
        space->no_creates = refuse;
        log_warn("cluster", refuse ? "a metadata store is nearly full: no new images"
                                   : "there is room for metadata again");
        meta_refuse_creates(c->o.meta, refuse);
    }
}

void metadata_space_duty(struct cluster *c)
{
    bool refuse = false;
    for (size_t i = 0; i < health_count(c); i++) {
        refuse = refuse || (health_fresh(c, health_at(c, i)->id) &&
                            metadata_space_short(&health_at(c, i)->report));
    }
    room_set(c, refuse);
}

void metadata_space_answer(struct cluster *c, json_t *answer)
{
    json_set_bool(answer, "no_creates", c->status->metadata_space->no_creates);
}

void metadata_space_answered(struct cluster *c, const json_t *answer)
{
    room_set(c, json_bool(answer, "no_creates", false));
}

bool metadata_space_refuses(struct cluster *c)
{
    return c->status->metadata_space->no_creates;
}
