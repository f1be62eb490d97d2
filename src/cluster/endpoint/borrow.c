/* Decides when the survivor of two hosts may borrow the virtual IP
 * (docs/adr/0004-admin-endpoint-lease.md). holding.c then checks the link and asks the neighbours.
 */
#include "cluster/endpoint/endpoint.h"
#include "cluster/lease.h"
#include "cluster/members/pair.h"
#include "cluster/state.h"
#include "tessera/base/raft_id.h"
#include "tessera/sys/transfers.h"

enum {
    APART_MS = 1500,   /* longer than an election */
    SILENT_MS = 3000,  /* the kernel of a dead holder has dropped the address by then */
    STAGGER_MS = 1000, /* both hosts want to borrow if they part in the middle of a move */
    LINGER_MS = 8000,  /* after the hosts have met, the leader can try two moves in this time */
};

static uint64_t silent_ms(struct cluster *c)
{
    return cluster_now(c) - state_contact_ms(c);
}

/* The hosts have met. Yielding would cut the transfers, so the borrower waits for the role. It does
 * not ask pair_knows_rights, which says no for the moment in which an entry is applied. */
static bool lingers(struct cluster *c, const struct endpoint_record *r)
{
    return pair_kept_rights(c) && cluster_now(c) - r->survivor_ms < LINGER_MS &&
           transfers_list(true, NULL, 0) > 0;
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
    if (alone.watches && survivor_serves(c)) {
        r->survivor_ms = now;
        alone.stagger_ms = c->o.self > raft_id_host(pair_facts(c)->other) ? STAGGER_MS : 0;
        alone.borrows = borrowed || silent_ms(c) >= SILENT_MS + alone.stagger_ms;
        endpoint_contested(e);
    } else {
        alone.borrows = borrowed && lingers(c, r);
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
