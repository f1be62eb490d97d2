/* Tells this host's replicator when drains and rebalances should yield to downloads. The sources of
 * a move are other hosts, so the downloads of all hosts count. It also tells whose replicas cannot
 * be read.
 *
 * A download gains nothing from a pause if its client sets the pace. So each host reports whether
 * its load is light: its downloads are few, they seldom wait for their chunks, and together they
 * leave most of a link of 1 Gbit/s free. The downloads of such a host do not count. */
#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/internal.h"
#include "cluster/placement/client_load.h"
#include "cluster/placement/private.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/repair.h"

enum {
    BUSY_BYTES = 8 * 1024 * 1024, /* sent to clients between two rounds of reports */
    YIELD_MS = 2000,              /* this bridges the gaps between downloads, and late reports */
    LIGHT_BYTES_PER_S = 48 * 1024 * 1024,
    LIGHT_WAIT_MS_PER_S = 400,
    FEW_DOWNLOADS = 4, /* more of them may be slow because they fill a thinner link */
    CROWD_BYTES_PER_S = 4 * 1024 * 1024,
};

/* A leaky bucket, which tells a lasting excess from the burst with which each download begins. */
struct bucket {
    int64_t counter, level;
};

struct client_load {
    struct bucket sent, waited; /* of this host's own downloads */
    uint64_t measured_ms;
    struct host_notes bytes_out; /* what each host had sent to clients at the last tick */
    uint64_t yield_until_ms;
};

struct client_load *client_load_new(void)
{
    struct client_load *load = tsr_need(calloc(1, sizeof(*load)));
    load->sent.counter = metric_get(METRIC_client_bytes_out_total);
    load->waited.counter = metric_get(METRIC_download_wait_seconds_total);
    return load;
}

/* Adds what the counter has gained in @ms. True: it is half a second ahead of @per_second. */
static bool exceeds(struct bucket *b, int64_t counter, int64_t per_second, int64_t ms)
{
    int64_t level = b->level + counter - b->counter - per_second / 100 * ms / 10;
    b->counter = counter;
    b->level = level < 0 ? 0 : level < per_second ? level : per_second;
    return b->level > per_second / 2;
}

void client_load_report(struct cluster *c, json_t *report)
{
    struct client_load *load = c->placement->client_load;
    int64_t ms = (int64_t)(cluster_now(c) - load->measured_ms);
    load->measured_ms = cluster_now(c);
    bool few = metric_get(METRIC_downloads_active) <= FEW_DOWNLOADS;
    bool sends = exceeds(&load->sent, metric_get(METRIC_client_bytes_out_total),
                         few ? LIGHT_BYTES_PER_S : CROWD_BYTES_PER_S, ms);
    bool waits = exceeds(&load->waited, metric_get(METRIC_download_wait_seconds_total),
                         LIGHT_WAIT_MS_PER_S, ms);
    json_set_bool(report, "light_load", !sends && !waits);
}

void client_load_tick(struct cluster *c)
{
    struct client_load *load = c->placement->client_load;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    uint64_t unreadable[CLUSTER_HOSTS_MAX];
    size_t unreadable_count = 0;
    int64_t sent = 0;
    bool degraded = false; /* recorded replicas may be lost, so what looks like a move is urgent */
    for (size_t i = 0; i < count; i++) {
        struct host_seen *s = health_seen(c, hosts[i].id);
        if (s == NULL || !hosts[i].image_role) {
            continue;
        }
        const struct host_report *report = health_report(c, s->id);
        int64_t total = report->bytes_out;
        uint64_t *noted = host_note(&load->bytes_out, s);
        int64_t before = (int64_t)*noted;
        if (before > 0 && total > before && !report->light_load) {
            int64_t growth = total - before;
            sent += growth < BUSY_BYTES ? growth : BUSY_BYTES;
        }
        *noted = (uint64_t)total;
        degraded = degraded || !hosts[i].up || hosts[i].cannot.serve;
        if (hosts[i].cannot.serve) {
            unreadable[unreadable_count++] = hosts[i].id;
        }
    }
    if (sent >= BUSY_BYTES) {
        load->yield_until_ms = cluster_now(c) + YIELD_MS;
    }
    if (c->o.replicator != NULL && *c->o.replicator != NULL) {
        replicator_set_unreadable(*c->o.replicator, unreadable, unreadable_count);
        replicator_set_yielding(*c->o.replicator,
                                !degraded && cluster_now(c) < load->yield_until_ms,
                                cluster_replicas(c->o.meta, c->o.replicas));
    }
}
