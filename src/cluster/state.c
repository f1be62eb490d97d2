/* What the threads of the API may know of the cluster: who leads, whether this host is ready, how
 * old its data may be. The control thread writes it into atomic variables, and cluster_health reads
 * them. */
#include <stdlib.h>

#include "cluster/abilities.h"
#include "cluster/endpoint/endpoint.h"
#include "cluster/internal.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/cluster.h"
#include "tessera/base/raft_id.h"

enum {
    /* Answers wait until the host has caught up. It applies as many entries in a fraction of a
     * second, so it is behind by more only when it was away, or is new. */
    BEHIND_MAX = 1000,
};

void state_publish(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    uint64_t now = cluster_now(c);
    bool contact = st->contact_ms != 0 && now - st->contact_ms < CONTACT_LOST_MS;
    uint64_t leader = raft_id_host(st->leader);
    if (leader != 0 && leader != c->seen_leader) {
        metric_add(METRIC_leader_changes_total, c->seen_leader != 0);
        c->seen_leader = leader;
    }
    atomic_store(&c->a_leader_host, leader);
    /* This time never goes backwards: a leader that steps down has not heard from another leader
     * yet. */
    if (st->contact_ms > atomic_load(&c->a_contact_ms)) {
        atomic_store(&c->a_contact_ms, st->contact_ms);
    }
    atomic_store(&c->a_leader, c->leader);
    metric_set(METRIC_is_leader, c->leader);
    metric_set(METRIC_applied_index, (int64_t)st->applied_index);
    symptoms_publish(c, st);
    survivor_publish(c);
    if (c->leader) {
        atomic_store(&c->a_cut, reach_cut(c, c->o.self));
    } else if (st->leader == 0) {
        atomic_store(&c->a_cut, false); /* nobody judges */
    }
    cluster_load_divides_set(c->o.load, abilities_known(c, ABILITY_METADEF_ENTRIES));
    cluster_load_streams_set(c->o.load, abilities_known(c, ABILITY_STREAMS));
    cluster_ledger_known_set(c->o.load, abilities_known(c, ABILITY_LEDGER) == HOSTS_KNOW);
    static const enum ability fields[] = {ABILITY_ID_CHOSEN, ABILITY_OWNER_MESSAGES};
    for (size_t i = 0; i < array_len(fields); i++) {
        cluster_all_know_set(c->o.load, fields[i], abilities_known(c, fields[i]) == HOSTS_KNOW);
    }
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    /* the host knows where an upload could go */
    bool placing = cluster_load_get(c->o.load, hosts) > 0;
    /* this host accepts no changes, although others may */
    bool full = st->log_full || st->store_full;
    bool forming = c->o.first_commands != NULL && *c->o.first_commands != NULL;
    atomic_store(&c->a_ready, st->ready && contact && placing && !full && !forming &&
                                  st->role != CONSENSUS_SPARE && !c->watch.removed);
    atomic_store(&c->a_frozen, full || st->stopped);
    atomic_store(&c->a_removed, c->watch.removed);
    atomic_store(&c->a_behind, st->installing || st->behind > BEHIND_MAX);
    free(st);
    struct meta_view *view = NULL;
    json_auto_t *endpoint = NULL, *self = NULL;
    if (meta_view_open(c->o.meta, &view) == 0) {
        if (meta_host_get(view, c->o.self, &self) == 0) {
            atomic_store(&c->a_resting, host_decode(self).resting);
        }
        if (meta_endpoint_get(view, &endpoint) == 0) {
            atomic_store(&c->a_endpoint_host, (uint64_t)json_int(endpoint, "host", 0));
            atomic_store(&c->a_endpoint_epoch, (uint64_t)json_int(endpoint, "epoch", 0));
        }
        meta_view_close(view);
    }
    atomic_store(&c->a_lease_until_ms,
                 c->lease_sent_ms == 0 ? 0 : c->lease_sent_ms + LEASE_VALID_MS);
    atomic_store(&c->a_endpoint, lease_held(c));
}

void cluster_health(struct cluster *c, struct cluster_health *out)
{
    uint64_t now = cluster_now(c);
    uint64_t contact = atomic_load(&c->a_contact_ms);
    out->ready = atomic_load(&c->a_ready);
    out->behind = atomic_load(&c->a_behind);
    out->cut = atomic_load(&c->a_cut);
    out->resting = atomic_load(&c->a_resting);
    out->removed = atomic_load(&c->a_removed);
    out->leader = atomic_load(&c->a_leader);
    out->leader_host = atomic_load(&c->a_leader_host);
    out->endpoint_host = atomic_load(&c->a_endpoint_host);
    out->endpoint_epoch = atomic_load(&c->a_endpoint_epoch);
    out->endpoint = atomic_load(&c->a_endpoint) && now < atomic_load(&c->a_lease_until_ms) &&
                    endpoint_on(c->o.endpoint);
    out->may_survive = atomic_load(&c->a_may_survive);
    out->survivor = atomic_load(&c->a_survivor);
    out->frozen = atomic_load(&c->a_frozen);
    out->uninformed = atomic_load(&c->a_uninformed);
    out->met = contact != 0;
    out->stale_ms = contact != 0               ? (now > contact ? now - contact : 0)
                    : c->o.contact_age_ms != 0 ? c->o.contact_age_ms + now - c->started_ms
                                               : UINT64_MAX;
    uint64_t parted = atomic_load(&c->a_parted_ms);
    out->calm_ms = parted == 0 ? UINT64_MAX : now > parted ? now - parted : 0;
    out->applied = consensus_applied(c->o.consensus);
}
