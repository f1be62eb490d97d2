/* The kernels of the machines, as far as they have the virtual IP. It outlives the process that set
 * it, until its time is up; the kernel may notice that late. Clients' network is never cut here:
 * whoever asks for the address hears of it. */
#include <string.h>

#include "story.h"

enum {
    LATE_MS = 1000,
    YIELD_MS = 2000 + LATE_MS + 500, /* also for a borrower that hangs, whose address expires */
};

static struct sim_host *host_of(struct virtual_ip_net *net)
{
    return container_of(net, struct sim_host, ip_net);
}

static int address_find(struct virtual_ip_net *net, const struct network *ip, const char *interface,
                        struct virtual_ip_place *out, struct err *err)
{
    (void)ip;
    (void)interface;
    *out = (struct virtual_ip_place){.index = 1, .ethernet = true};
    return host_of(net)->link_down ? err_set(err, TSR_EUNAVAILABLE, "the interface has no link")
                                   : 0;
}

static struct network router(void)
{
    struct network ip;
    tsr_assert(network_parse("192.0.2.1", &ip));
    return ip;
}

enum { NEIGHBOURS = 3 }; /* the router and two clients */

static struct network neighbour(unsigned number)
{
    struct network ip = router();
    ip.bytes[NETWORK_ADDRESS - 2] ^= (uint8_t)number;
    return ip;
}

static size_t address_neighbours(struct virtual_ip_net *net, const struct network *ip,
                                 const struct virtual_ip_place *place, struct network *out,
                                 size_t room)
{
    (void)net, (void)ip, (void)place;
    tsr_assert(room >= NEIGHBOURS);
    for (unsigned i = 0; i < NEIGHBOURS; i++) {
        out[i] = neighbour(i);
    }
    return NEIGHBOURS;
}

static int address_probe(struct virtual_ip_net *net, const struct network *ip,
                         const struct virtual_ip_place *place,
                         const struct virtual_ip_question *question, struct err *err)
{
    struct sim_host *h = host_of(net);
    (void)place;
    for (unsigned i = 0; i < NEIGHBOURS; i++) {
        struct network other_machine = neighbour(i);
        if (memcmp(ip->bytes, other_machine.bytes, sizeof(ip->bytes)) == 0) {
            return address_on_network(h) ? err_set(err, TSR_EEXIST, "a neighbour has it") : 0;
        }
    }
    bool outranked =
        address_here(h) && question->rank != VIRTUAL_IP_ONLOOKER && h->ip_demand > question->rank;
    if (question->rank != VIRTUAL_IP_ONLOOKER) {
        h->ip_rank = question->rank;
        h->ip_demand = VIRTUAL_IP_ONLOOKER;
    }
    if (outranked) {
        return err_set(err, TSR_ECANCELED, "a higher rank demands it");
    }
    for (unsigned n = 1; n <= h->w->host_count; n++) {
        struct sim_host *other = &h->w->hosts[n];
        if (n != h->n && address_here(other)) {
            other->ip_demand = question->demands ? question->rank : other->ip_demand;
            return err_set(err, TSR_EEXIST, "host %u has it", n);
        }
    }
    return 0;
}

static int address_set(struct virtual_ip_net *net, const struct network *ip,
                       const struct virtual_ip_place *place, unsigned seconds, struct err *err)
{
    struct sim_host *h = host_of(net);
    (void)ip;
    (void)place;
    (void)err;
    if (!address_here(h)) {
        world_note(h->w, "host %u takes the virtual IP", h->n);
    }
    if (h->w->transfer_at != NULL && h->w->transfer_at != h) {
        world_fail(h->w, "host %u takes the virtual IP from a running transfer", h->n);
    }
    h->ip_until_ms = world_ms(h->w) + seconds * 1000 + world_below(h->w, LATE_MS);
    return 0;
}

static void address_announce(struct virtual_ip_net *net, const struct network *ip,
                             const struct virtual_ip_place *place)
{
    (void)net;
    (void)ip;
    (void)place;
}

static int address_withdraw(struct virtual_ip_net *net, const struct network *ip, struct err *err)
{
    (void)ip;
    (void)err;
    host_of(net)->ip_until_ms = 0;
    return 0;
}

static bool address_has_transfers(struct virtual_ip_net *net, uint64_t age_ms)
{
    return host_of(net)->w->transfer_at == host_of(net) || visits_transfer(host_of(net), age_ms);
}

static int address_drop(struct virtual_ip_net *net, const struct network *ip, struct err *err)
{
    if (host_of(net)->w->transfer_at == host_of(net)) {
        world_fail(host_of(net)->w, "host %u resets a running transfer", host_of(net)->n);
    }
    visits_reset(host_of(net));
    return address_withdraw(net, ip, err);
}

bool address_here(const struct sim_host *h)
{
    return world_ms(h->w) < h->ip_until_ms;
}

bool address_on_network(const struct sim_host *h)
{
    return h->has_power && !h->link_down && !h->vlan_lost;
}

struct sim_host *address_reached(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (address_here(h) && address_on_network(h) && !h->api_closed) {
            return h;
        }
    }
    return NULL;
}

bool address_in_use(const struct world *w)
{
    return w->virtual_ip;
}

void address_make(struct sim_host *h)
{
    static const struct virtual_ip_ops ops = {.find = address_find,
                                              .probe = address_probe,
                                              .set = address_set,
                                              .announce = address_announce,
                                              .drop = address_drop,
                                              .withdraw = address_withdraw,
                                              .has_transfers = address_has_transfers};
    static struct virtual_ip_ops with_router;
    with_router = ops;
    with_router.neighbours = address_neighbours;
    h->ip_net.ops = h->w->two_networks ? &with_router : &ops;
    h->ip_pool = sim_pool_new(h->w->sim, h->n, 1, 20, 3000);
}

static bool resumes_as_survivor(const struct sim_host *h, uint64_t at_ms)
{
    enum { FIRST_PROBE_MS = 500 };
    return h->ip_rank == VIRTUAL_IP_SURVIVOR && at_ms < h->started_ms + FIRST_PROBE_MS;
}

/* The last resort does not know when the others are about to set the address. So both may ask at
 * the same moment and hear nobody, but then it must yield. Nor do two survivors that restart
 * together. */
void check_address(struct world *w)
{
    struct sim_host *first = NULL;
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (!address_here(h) || first == NULL) {
            first = address_here(h) ? h : first;
            h->ip_shared_ms = 0;
            continue;
        }
        h->ip_shared_ms = h->ip_shared_ms != 0 ? h->ip_shared_ms : world_ms(w);
        bool yields = h->ip_rank == VIRTUAL_IP_LAST_RESORT ||
                      first->ip_rank == VIRTUAL_IP_LAST_RESORT ||
                      (resumes_as_survivor(h, h->ip_shared_ms) &&
                       resumes_as_survivor(first, h->ip_shared_ms));
        if (!yields || world_ms(w) - h->ip_shared_ms > YIELD_MS) {
            world_fail(w, "hosts %u and %u both have the virtual IP", first->n, n);
        }
    }
}
