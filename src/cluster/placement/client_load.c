/* Tells this host's replicator when drains and rebalances should yield to downloads. The sources of
 * a move are other hosts, so the downloads of all hosts count. */
#include "cluster/internal.h"
#include "tessera/repair.h"

enum {
    BUSY_BYTES = 8 * 1024 * 1024, /* sent to clients between two rounds of reports */
    YIELD_MS = 2000,              /* this bridges the gaps between downloads, and late reports */
};

void client_load_tick(struct cluster *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = health_hosts(c, hosts);
    int64_t sent = 0;
    bool degraded = false; /* recorded replicas may be lost, so what looks like a move is urgent */
    for (size_t i = 0; i < count; i++) {
        struct host_seen *s = health_seen(c, hosts[i].id);
        if (s == NULL || !hosts[i].image_role) {
            continue;
        }
        int64_t total = health_report(c, s->id)->bytes_out;
        if (s->bytes_out_before > 0 && total > s->bytes_out_before) {
            int64_t growth = total - s->bytes_out_before;
            sent += growth < BUSY_BYTES ? growth : BUSY_BYTES;
        }
        s->bytes_out_before = total;
        degraded = degraded || !hosts[i].up || hosts[i].cannot.serve;
    }
    if (sent >= BUSY_BYTES) {
        c->yield_until_ms = cluster_now(c) + YIELD_MS;
    }
    if (c->o.replicator != NULL && *c->o.replicator != NULL) {
        replicator_set_yielding(*c->o.replicator, !degraded && cluster_now(c) < c->yield_until_ms,
                                cluster_replicas(c->o.meta, c->o.replicas));
    }
}
