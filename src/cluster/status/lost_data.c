/* Data that no host has. Each host reports some names of manifests that its replicator found lost
 * (repair/lost.c). The host that answers a status finds the images to which they
 * belong. It leaves out those whose data may be on a host or a disk that is away by now, which
 * IMAGES_UNAVAILABLE names. However many images are lost, reports and status stay short. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/placement/orders.h"
#include "cluster/settings/settings.h"
#include "cluster/status/image_name.h"
#include "cluster/status/lost_data.h"
#include "cluster/status/private.h"
#include "repair/lost.h"
#include "cluster/status/warnings.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/image_form.h"
#include "tessera/model/warning.h"
#include "tessera/cluster/tolerance.h"
#include "tessera/repair.h"
#include "tessera/meta/soft_delete.h"

enum { IMAGES_TOLD = 5 };

struct lost_data {
    struct {
        uint64_t ms, bytes; /* the start of the present measurement, and what had come by then */
        uint64_t result;    /* of the last one, in bytes a second */
    } rate;
    struct {
        int64_t since_us;    /* when this host began to lack replicas; 0: it has all */
        uint64_t bytes;      /* what had come by then */
        uint64_t lacking_ms; /* when it last lacked some */
    } fetching;
};

struct lost_data *lost_data_new(void)
{
    struct lost_data *data = tsr_need(calloc(1, sizeof(*data)));
    return data;
}

void lost_data_free(struct lost_data *data)
{
    free(data);
}

/* How fast replicas are fetched, over some seconds. */
static uint64_t fetch_rate(struct cluster *c, uint64_t bytes)
{
    struct lost_data *data = c->status->lost_data;
    enum { MEASURE_MS = 4000 };
    uint64_t now = cluster_now(c), ms = now - data->rate.ms;
    if (data->rate.ms == 0 || bytes < data->rate.bytes) {
        data->rate.ms = now;
        data->rate.bytes = bytes;
    } else if (ms >= MEASURE_MS) {
        data->rate.result = (bytes - data->rate.bytes) * 1000 / ms;
        data->rate.ms = now;
        data->rate.bytes = bytes;
    }
    return data->rate.result;
}

/* How much has come since this host began to lack replicas. There may be a pause before the planner
 * gives it more. */
static void report_fetched(struct cluster *c, const struct replicator_stats *stats, json_t *report)
{
    struct lost_data *data = c->status->lost_data;
    enum { PAUSE_MS = 10 * 1000 };
    uint64_t now = cluster_now(c);
    if (stats->missing == 0) {
        data->fetching.since_us =
            now - data->fetching.lacking_ms > PAUSE_MS ? 0 : data->fetching.since_us;
        return;
    }
    if (data->fetching.since_us == 0) {
        data->fetching.since_us = loop_wall_us(c->o.loop);
        data->fetching.bytes = stats->fetched_bytes;
    }
    data->fetching.lacking_ms = now;
    json_set_int(report, "replicas_since", data->fetching.since_us);
    json_set_int(report, "replicas_fetched",
                 (int64_t)(stats->fetched_bytes - data->fetching.bytes));
}

static json_t *hex_names(const struct chunk_id *ids, size_t count)
{
    json_t *names = json_array();
    for (size_t i = 0; i < count; i++) {
        char hex[65];
        hex_encode(ids[i].bytes, 32, hex);
        json_array_append_new(names, json_string(hex));
    }
    return names;
}

/* A damaged replica stays `present` in the record, so only the report can say that it is not. */
static void report_incomplete(struct cluster *c, json_t *report)
{
    struct chunk_id ids[REPLICATOR_INCOMPLETE_MAX];
    size_t count = replicator_incomplete(*c->o.replicator, ids);
    if (count > 0) {
        json_object_set_new(report, "incomplete_names", hex_names(ids, count));
    }
}

void lost_report(struct cluster *c, json_t *report)
{
    struct replicator_stats stats;
    struct chunk_id lost[REPLICATOR_LOST_MAX];
    if (c->o.replicator == NULL || *c->o.replicator == NULL) {
        return;
    }
    settings_use_rate(c); /* the replicator may have begun after the setting was noted */
    replicator_stats(*c->o.replicator, &stats);
    json_set_int(report, "replicas_missing", (int64_t)stats.missing);
    json_set_int(report, "replicas_present", (int64_t)stats.present);
    json_set_int(report, "replicas_no_room", (int64_t)stats.no_room);
    if (cluster_now(c) < stats.dropping_until_ms) {
        json_set_bool(report, "replicas_dropping", true);
    }
    if (stats.missing > 0) {
        json_set_int(report, "replicas_moving", (int64_t)stats.moving);
        json_set_int(report, "replicas_partial_bytes", (int64_t)stats.partial_bytes);
        json_set_int(report, "replicas_fetch_rate", (int64_t)fetch_rate(c, stats.fetched_bytes));
    }
    report_fetched(c, &stats, report);
    report_incomplete(c, report);
    uint64_t count = replicator_lost(*c->o.replicator, lost);
    if (count == 0) {
        return;
    }
    json_t *names = hex_names(lost, count < REPLICATOR_LOST_MAX ? count : REPLICATOR_LOST_MAX);
    json_set_int(report, "data_lost", (int64_t)count);
    json_object_set_new(report, "data_lost_names", names);
}

struct telling {
    json_t *list;
    const struct tolerance *hosts;
    unsigned images;
    bool more, skipped;
};

static bool tell_image(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"deleted", "id", IMAGE_FORM_MAP, NULL};
    struct telling *t = arg;
    char name[IMAGE_NAME_SHOWN];
    char id[UUID_TEXT + 1];
    struct image_group group;
    if (tolerance_group(t->hosts, record, NULL, &group, id) &&
        tolerance_hiders(t->hosts, &group) != 0) {
        t->skipped = true;
        return true;
    }
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    bool shares = image_form_is_mapped(image); /* one chunk damages many of these, so name all */
    if (t->images == IMAGES_TOLD && !shares) {
        t->more = true;
        return true;
    }
    image_name_shown(record, name);
    warning_add_parts(t->list, (struct warning){.code = WARNING_DATA_LOST},
                      json_pack("[s,o,s]",
                                soft_delete_marks(image) ? "the deleted image " : "image ",
                                warning_image_part(json_str_or(image, "id", "?"), name),
                                " is damaged: no host has all of its data"));
    t->images += !shares;
    return true;
}

/* Each name once, though several hosts report it. */
static json_t *lost_names(const struct hosts *hosts, int64_t *count_out)
{
    json_t *names = json_object(), *name;
    hosts_each(host, hosts) {
        const struct host_report *report = &host->report;
        int64_t count = report->data_lost;
        size_t k;
        *count_out = count > *count_out ? count : *count_out;
        json_array_foreach(report->data_lost_names, k, name)
        {
            if (json_is_string(name) && json_string_length(name) == 64) {
                json_object_set_new(names, json_string_value(name), json_true());
            }
        }
    }
    return names;
}

void lost_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    struct tolerance known;
    struct telling t = {.list = list, .hosts = &known};
    struct meta_view *view = NULL;
    int64_t count = 0;
    json_auto_t *names = lost_names(hosts, &count);
    json_t *value;
    const char *name;
    tolerance_read(&known, hosts->json, 0, 0);
    if (count > 0 && meta_view_open(c->o.meta, &view) == 0) {
        json_object_foreach(names, name, value)
        {
            (void)meta_manifest_scan(view, name, tell_image, &t);
        }
        meta_view_close(view);
    }
    if (t.more || (!t.skipped && count > (int64_t)json_object_size(names))) {
        status_warn(list, WARNING_DATA_LOST,
                    "more images are damaged in the same way, at least %lld in all",
                    (long long)(count > IMAGES_TOLD ? count : IMAGES_TOLD + 1));
    }
}
