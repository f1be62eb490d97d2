/* What goes wrong with the network. */
#include <stdlib.h>

#include "fault.h"
#include "strikes.h"

static void net_good(void *arg)
{
    struct world *w = arg;
    if (!w->lasting) {
        world_note(w, "network whole");
        net_heal(w);
    }
}

static void loss_ends(void *arg)
{
    net_loss(arg, 0);
}

void fault_speed_back(void *arg)
{
    net_speed(arg, 100, 2000);
}

bool fault_isolate(struct world *w, unsigned n)
{
    world_note(w, "host %u cut off", n);
    for (unsigned i = 1; i <= w->host_count; i++) {
        net_cut(w, n, i, true);
        net_cut(w, i, n, true);
    }
    fault_later(w, 300, 8000, net_good, w);
    return true;
}

bool fault_split(struct world *w)
{
    unsigned side = (unsigned)fault_between(w, 1, (UINT64_C(1) << w->host_count) - 2);
    world_note(w, "network split, side %x", side);
    for (unsigned a = 1; a <= w->host_count; a++) {
        for (unsigned b = 1; b <= w->host_count; b++) {
            if ((side >> (a - 1) & 1) != (side >> (b - 1) & 1)) {
                net_cut(w, a, b, true);
            }
        }
    }
    fault_later(w, 300, 8000, net_good, w);
    return true;
}

bool fault_one_way(struct world *w, unsigned a)
{
    unsigned b = 1 + (unsigned)world_below(w, w->host_count);
    if (a == b) {
        return false;
    }
    world_note(w, "host %u is no longer heard by host %u", a, b);
    net_cut(w, a, b, true);
    fault_later(w, 300, 8000, net_good, w);
    return true;
}

static void firewall_opens(void *arg)
{
    struct world *w = arg;
    if (!w->calm) { /* otherwise the rules are those of a fault that lasts */
        world_note(w, "all ports are open");
        net_unblock(w);
    }
}

static bool some_port_is_blocked(const struct world *w)
{
    bool any = false;
    for (unsigned a = 1; a <= w->host_count; a++) {
        for (unsigned b = 1; b <= w->host_count; b++) {
            any = any || net_blocked(w, a, b) || w->blocked[SIM_PORT_API][a][b];
        }
    }
    return any;
}

/* A firewall's rule stays until somebody notices it, so this lasts longer than the other faults.
 * In one of four cases the rule is about a single other host. */
bool fault_one_port(struct sim_host *h)
{
    static const enum sim_port ports[] = {SIM_PORT_API, SIM_PORT_DATA, SIM_PORT_CONSENSUS,
                                          SIM_PORT_CONSENSUS};
    static const char *const ways[] = {"", "from", "to", "from and to"};
    struct world *w = h->w;
    enum sim_port port = ports[world_below(w, array_len(ports))];
    unsigned directions = (unsigned)fault_between(w, BLOCK_IN, BLOCK_BOTH);
    unsigned other = world_below(w, 4) == 0 ? 1 + (unsigned)world_below(w, w->host_count) : 0;
    if (other == h->n || some_port_is_blocked(w)) {
        return false;
    }
    world_note(w, "host %u drops connections to port %u %s %s", h->n, 9292 + (unsigned)port,
               ways[directions], other != 0 ? w->hosts[other].name : "all hosts");
    if (other != 0) {
        net_block(w, port, other, h->n, (directions & BLOCK_IN) != 0);
        net_block(w, port, h->n, other, (directions & BLOCK_OUT) != 0);
    } else {
        net_firewall(w, port, h->n, directions);
    }
    fault_later(w, 1000, 25000, firewall_opens, w);
    return true;
}

bool fault_firewall(struct sim_host *h)
{
    struct world *w = h->w;
    if (some_port_is_blocked(w)) {
        return false;
    }
    strike_firewall(h, (unsigned)fault_between(w, 1, FIREWALL_RULES_MAX));
    fault_later(w, 1000, 40000, firewall_opens, w);
    return true;
}

bool fault_lose(struct world *w)
{
    unsigned per_mille = (unsigned)fault_between(w, 10, 250);
    world_note(w, "loss of %u in 1000", per_mille);
    net_loss(w, per_mille);
    fault_later(w, 500, 6000, loss_ends, w);
    return true;
}

bool fault_slow_links(struct world *w)
{
    uint64_t ms = fault_between(w, 20, 400);
    world_note(w, "messages take up to %llu ms", (unsigned long long)ms);
    net_speed(w, 1000, ms * 1000);
    fault_later(w, 500, 5000, fault_speed_back, w);
    return true;
}

static void bandwidth_back(void *arg)
{
    net_bandwidth(arg, 0);
}

bool fault_thin_links(struct world *w)
{
    uint64_t ms = fault_between(w, 20, world_below(w, 2) == 0 ? 3000 : 300);
    world_note(w, "a chunk takes %llu ms on each link", (unsigned long long)ms);
    net_bandwidth(w, ms);
    fault_later(w, 1000, 12000, bandwidth_back, w);
    return true;
}

static void large_loss_ends(void *arg)
{
    struct sim_host *h = arg;
    net_lose_large(h->w, h->n, 0);
}

bool fault_large_loss(struct sim_host *h)
{
    size_t size_max = (size_t)fault_between(h->w, 300, 1500);
    world_note(h->w, "the links of host %u lose messages above %zu bytes", h->n, size_max);
    net_lose_large(h->w, h->n, size_max);
    fault_later(h->w, 500, 6000, large_loss_ends, h);
    return true;
}

struct flapping {
    struct world *w;
    unsigned left;
};

static void flap_some(void *arg)
{
    struct flapping *f = arg;
    struct world *w = f->w;
    unsigned a = 1 + (unsigned)world_below(w, w->host_count);
    for (unsigned b = 1; b <= w->host_count; b++) {
        if (world_below(w, 2) == 0) {
            net_break(w, a, b);
            net_break(w, b, a);
        }
    }
    if (f->left-- > 0 && !w->calm) {
        fault_later(w, 5, 400, flap_some, f);
    } else {
        free(f);
    }
}

bool fault_flap(struct world *w)
{
    struct flapping *f = malloc(sizeof(*f));
    tsr_assert(f != NULL);
    *f = (struct flapping){w, 5 + (unsigned)world_below(w, 30)};
    world_note(w, "connections break %u times", f->left);
    flap_some(f);
    return true;
}
