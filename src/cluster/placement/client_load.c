/* Tells this host's replicator when drains and rebalances should yield to downloads. The sources of
 * a move are other hosts, so the downloads of all hosts count. It also tells whose replicas cannot
 * be read. */
#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/internal.h"
#include "cluster/placement/client_load.h"
#include "cluster/placement/private.h"
#include "tessera/base/need.h"
#include "tessera/repair.h"

enum {
    BUSY_BYTES = 8 * 1024 * 1024, /* sent to clients between two rounds of reports */
    YIELD_MS = 2000,              /* this bridges the gaps between downloads, and late reports */
};

struct client_load {
    struct host_notes bytes_out; /* what each host had sent to clients at the last tick */
    uint64_t yield_until_ms;
};

struct client_load *client_load_new(void)
{
    struct client_load *load = tsr_need(calloc(1, sizeof(*load)));
    return load;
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
        int64_t total = health_report(c, s->id)->bytes_out;
        uint64_t *noted = host_note(&load->bytes_out, s);
        int64_t before = (int64_t)*noted;
        if (before > 0 && total > before) {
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
