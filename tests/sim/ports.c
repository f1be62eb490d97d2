/* Connections to the three ports of a host, as its probes open them. The kernel answers, so a
 * paused process is reached. A machine without the process refuses at once, and one without power
 * says nothing. The hosts reach each other's API over the same links as the other ports. */
#include <stdlib.h>
#include <string.h>

#include "world.h"

enum { RESEND_MS = 1000, TIMEOUT_MS = 1500 }; /* of TCP's first packet; of the daemon's probe */

struct attempt {
    struct sim_host *from, *to;
    bool data_port, resent;
    struct cluster *cluster;
    uint64_t key;
    bool reached;
    struct timer timer;
};

struct sim_host *ports_owner(struct world *w, const char *address)
{
    const char *name = strstr(address, "host");
    unsigned long n = name != NULL ? strtoul(name + strlen("host"), NULL, 10) : 0;
    if (n < 1 || n > w->host_count) {
        world_fail(w, "no host has the address %s", address);
    }
    return &w->hosts[n];
}

static bool packet_passes(const struct sim_host *from, const struct sim_host *to)
{
    struct world *w = from->w;
    return !w->cut[from->n][to->n] && world_ms(w) >= w->held_until_ms[from->n][to->n] &&
           (w->loss_per_mille == 0 || world_below(w, 1000) >= w->loss_per_mille);
}

enum port_answer ports_knock(const struct sim_host *from, const struct sim_host *to, bool data_port)
{
    bool has_power = to->up || (to->last_crash == SIM_FS_KILL && !to->gone);
    if (!has_power || (data_port && from->w->ports_blocked) || !packet_passes(from, to) ||
        !packet_passes(to, from)) {
        return PORT_SILENT;
    }
    return to->up ? PORT_ACCEPTS : PORT_REFUSES;
}

uint64_t ports_round_trip_ms(struct world *w)
{
    return 2 * (w->delay_min_us + world_below(w, w->delay_max_us - w->delay_min_us + 1)) / 1000;
}

static void attempt_ends(struct timer *timer)
{
    struct attempt *a = container_of(timer, struct attempt, timer);
    cluster_probed(a->cluster, a->key, a->reached);
    free(a);
}

static void attempt_knocks(struct timer *timer)
{
    struct attempt *a = container_of(timer, struct attempt, timer);
    enum port_answer answer = ports_knock(a->from, a->to, a->data_port);
    uint64_t left_ms = a->resent ? TIMEOUT_MS - RESEND_MS : TIMEOUT_MS;
    uint64_t takes_ms = answer == PORT_SILENT ? UINT64_MAX : ports_round_trip_ms(a->from->w);
    if (answer == PORT_SILENT && !a->resent) {
        a->resent = true;
        timer_start(timer, RESEND_MS);
        return;
    }
    a->reached = answer == PORT_ACCEPTS && takes_ms < left_ms;
    timer_init(timer, a->from->control, attempt_ends);
    timer_start(timer, takes_ms < left_ms ? takes_ms : left_ms);
}

void ports_probe(struct sim_host *h, struct cluster *cluster, uint64_t key, const char *url)
{
    struct attempt *a = malloc(sizeof(*a)); /* left behind if the host dies */
    tsr_assert(a != NULL);
    *a = (struct attempt){.from = h,
                          .to = ports_owner(h->w, url),
                          .data_port = strstr(url, ":9293") != NULL,
                          .cluster = cluster,
                          .key = key};
    timer_init(&a->timer, h->control, attempt_knocks);
    timer_start(&a->timer, 0);
}
