/* Decides when a host without a quorum may borrow the virtual IP, and with which rank
 * (docs/adr/0004-admin-endpoint-lease.md). holding.c then checks the link and asks the neighbours.
 *
 * The survivor of two hosts borrows it within seconds. Any other host without a quorum can only
 * serve public images, but clients know no other address. So one of two image hosts borrows it as
 * the last resort, when nobody has answered for it for longer than any failover takes. */
#include "cluster/abilities.h"
#include "cluster/endpoint/endpoint.h"
#include "cluster/lease.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "cluster/state.h"
#include "tessera/base/raft_id.h"
#include "tessera/sys/transfers.h"

enum {
    APART_MS = 1500,   /* longer than an election */
    SILENT_MS = 3000,  /* the kernel of a dead holder has dropped the address by then */
    STAGGER_MS = 1000, /* both hosts want to borrow if they part in the middle of a move */
    LAST_RESORT_MS = 15000,
    LINGER_MS = 8000, /* after the hosts have met, the leader can try two moves in this time */
};

static uint64_t silent_ms(struct cluster *c)
{
    return cluster_now(c) - state_contact_ms(c);
}

static uint64_t stagger_ms(const struct cluster *c, uint64_t other)
{
    return c->o.self > other ? STAGGER_MS : 0;
}

/* The hosts have met. Yielding would cut the transfers, so the borrower waits for the role. It does
 * not ask pair_knows_rights, which says no for the moment in which an entry is applied. */
static bool lingers(struct cluster *c, const struct endpoint_record *r)
{
    return pair_kept_rights(c) && cluster_now(c) - r->survivor_ms < LINGER_MS &&
           transfers_list(true, NULL, 0) > 0;
}

/* The other host, if this is one of exactly two image hosts. Otherwise NULL. */
static const struct host *find_partner(struct cluster *c, const struct hosts *hosts)
{
    const struct host *self = hosts_by_id(hosts, c->o.self), *partner = NULL;
    unsigned others = 0;
    hosts_each(host, hosts) {
        if (host != self && host->role == HOST_IMAGE) {
            partner = host;
            others++;
        }
    }
    return self != NULL && self->role == HOST_IMAGE && others == 1 ? partner : NULL;
}

/* A partner of an older release would never demand the address back, although it had the lease. */
static bool is_last_resort(struct cluster *c, const struct host *partner)
{
    struct cluster_health health;
    cluster_health(c, &health);
    return abilities_has(c, partner, ABILITY_ADDRESS_RANKS) && !health.removed &&
           !survivor_forbidden(c) && cluster_stale_access(&health, &c->o.stale).public_images;
}

void endpoint_borrow(struct cluster *c)
{
    struct endpoint *e = c->o.endpoint;
    if (!endpoint_in_use(e)) {
        return;
    }
    struct endpoint_record *r = endpoint_record(e);
    struct endpoint_alone alone = {.watches = silent_ms(c) >= APART_MS};
    uint64_t now = cluster_now(c);
    if (alone.watches || now - r->looked_ms >= APART_MS) { /* or the process did not run */
        r->apart_ms = now;
    }
    r->looked_ms = now;
    bool borrowed = endpoint_seen(e) == ADDRESS_BORROWED;
    hosts_auto_t *hosts = NULL;
    const struct host *partner = hosts_read(c, &hosts) == 0 ? find_partner(c, hosts) : NULL;
    if (alone.watches && survivor_serves(c)) {
        r->survivor_ms = now;
        alone.rank = VIRTUAL_IP_SURVIVOR;
        alone.stagger_ms = stagger_ms(c, raft_id_host(pair_facts(c)->other));
        alone.borrows = borrowed || silent_ms(c) >= SILENT_MS + alone.stagger_ms;
        endpoint_contested(e);
    } else if (borrowed && lingers(c, r)) {
        alone.rank = VIRTUAL_IP_HOLDER;
        alone.borrows = true;
    } else if (alone.watches && partner != NULL && is_last_resort(c, partner)) {
        alone.rank = VIRTUAL_IP_LAST_RESORT;
        alone.stagger_ms = stagger_ms(c, partner->id);
        alone.borrows = borrowed || endpoint_unanswered_ms(e) >= LAST_RESORT_MS + alone.stagger_ms;
        endpoint_contested(e);
    } else if (!alone.watches && partner != NULL && partner->state == HOST_DOWN) {
        /* It may only be cut off, and lead clients to itself where it does not hear this host. */
        endpoint_contested(e);
    }
    alone.borrows = alone.borrows && !c->stopping;
    endpoint_alone(e, alone);
}

/* It does not ask for the setting, which a host that has just started may not know yet. */
bool endpoint_may_be_lent(struct cluster *c)
{
    return endpoint_in_use(c->o.endpoint) && pair_facts(c)->other != 0 &&
           cluster_now(c) - endpoint_record(c->o.endpoint)->apart_ms < LINGER_MS + LEASE_EXPIRY_MS;
}
