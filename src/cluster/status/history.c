/* A ring with one sample for each five minutes. It runs on the monotonic clock, so setting the time
 * of day neither loses nor repeats samples. */
#include "cluster/status/history.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/status/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { READ_EVERY_MS = 2000 };

struct sample {
    uint64_t from_ms, to_ms; /* equal: the sample is unused */
    int64_t bytes_in, bytes_out;
    int64_t used_bytes, total_bytes; /* of all disks, at to_ms */
    struct capacity capacity;
};

struct history {
    struct sample ring[HISTORY_STEPS];
    struct history_reading last[CLUSTER_HOSTS_MAX];
    size_t last_count;
    uint64_t last_ms;
};

struct history *history_new(void)
{
    struct history *h = tsr_need(calloc(1, sizeof(*h)));
    return h;
}

/* A counter goes back when its host restarts, but also when a new leader passes on an older report.
 * So the lower value is only a new base, and does not count as traffic. */
static int64_t growth(int64_t before, int64_t now)
{
    return before >= 0 && now > before ? now - before : 0;
}

static void add_reading(const struct history *h, struct sample *s, const struct history_reading *r)
{
    for (size_t i = 0; i < h->last_count; i++) {
        if (h->last[i].host == r->host) {
            s->bytes_in += growth(h->last[i].bytes_in, r->bytes_in);
            s->bytes_out += growth(h->last[i].bytes_out, r->bytes_out);
        }
    }
    if (r->available_bytes >= 0 && r->total_bytes >= r->available_bytes) {
        s->used_bytes += r->total_bytes - r->available_bytes;
        s->total_bytes += r->total_bytes;
    }
}

void history_add(struct history *h, uint64_t now_ms, const struct history_reading *readings,
                 size_t count, struct capacity capacity)
{
    tsr_assert(count <= array_len(h->last));
    uint64_t step = now_ms / HISTORY_STEP_MS;
    struct sample *s = &h->ring[step % HISTORY_STEPS];
    if (s->to_ms == 0 || s->to_ms / HISTORY_STEP_MS != step) {
        *s = (struct sample){.from_ms = h->last_count > 0 ? h->last_ms : now_ms};
    }
    s->to_ms = now_ms;
    s->capacity = capacity;
    s->used_bytes = s->total_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        add_reading(h, s, &readings[i]);
    }
    for (size_t i = 0; i < count; i++) {
        h->last[i] = readings[i];
    }
    h->last_count = count;
    h->last_ms = now_ms;
}

static json_t *sample_json(const struct sample *s, int64_t end_us)
{
    char at[TIME_TEXT];
    json_t *out = tsr_need(json_object());
    time_format_seconds(end_us, at);
    json_set_str(out, "at", at);
    json_set_int(out, "seconds", (int64_t)(s->to_ms - s->from_ms + 999) / 1000);
    json_set_int(out, "bytes_in", s->bytes_in);
    json_set_int(out, "bytes_out", s->bytes_out);
    json_set_int(out, "used_bytes", s->used_bytes);
    json_set_int(out, "total_bytes", s->total_bytes);
    json_object_set_new(out, "capacity", capacity_render(s->capacity));
    return out;
}

json_t *history_json(const struct history *h, int64_t wall_us)
{
    json_t *samples = json_array();
    uint64_t newest = h->last_ms / HISTORY_STEP_MS;
    for (uint64_t step = newest < HISTORY_STEPS ? 0 : newest - HISTORY_STEPS + 1; step <= newest;
         step++) {
        const struct sample *s = &h->ring[step % HISTORY_STEPS];
        if (s->to_ms > s->from_ms && s->to_ms / HISTORY_STEP_MS == step) {
            int64_t age_us = (int64_t)(h->last_ms - s->to_ms) * 1000;
            json_array_append_new(samples, sample_json(s, wall_us - age_us));
        }
    }
    return json_pack("{s:i,s:o}", "step_seconds", HISTORY_STEP_MS / 1000, "samples", samples);
}

/* --- in the cluster service ------------------------------------------------------------------ */

void history_report(json_t *report)
{
    json_set_int(report, "bytes_in", metric_get(METRIC_client_bytes_in_total));
    json_set_int(report, "bytes_out", metric_get(METRIC_client_bytes_out_total));
}

static void read_reports(struct cluster *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    struct history_reading readings[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    for (size_t i = 0; i < count; i++) {
        const struct host_report *report = health_report(c, hosts[i].id);
        readings[i] = (struct history_reading){
            .host = hosts[i].id,
            .bytes_in = report->bytes_in,
            .bytes_out = report->bytes_out,
            .total_bytes = hosts[i].image_role ? report->total_bytes : -1,
            .available_bytes = report->available_bytes,
        };
    }
    if (count > 0) {
        history_add(c->status->history, cluster_now(c), readings, count, capacity_read(c));
    }
}

void history_tick(struct cluster *c)
{
    if (cluster_now(c) - c->status->history->last_ms >= READ_EVERY_MS) {
        read_reports(c);
    }
}

void history_op(struct cluster_op *op)
{
    read_reports(op->c);
    op_done(op, 0, history_json(op->c->status->history, loop_wall_us(op->c->o.loop)), NULL);
}
