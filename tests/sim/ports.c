/* Connections to the three ports of a host, as its probes and questions open them. The kernel
 * answers, so a paused process is reached. A machine without the process refuses at once, and one
 * without power says nothing. The hosts reach each other's API over the same links as the other
 * ports, unless the run has two networks. */
#include "ports.h"

#include <stdlib.h>
#include <string.h>

#include "delays.h"
#include "strikes.h"
#include "tessera/cluster/probes.h"
#include "tessera/host/meet.h"
#include "tessera/sys/arrivals.h"

enum { RESEND_MS = 1000, TIMEOUT_MS = 1500 }; /* of TCP's first packet; of the packet probe */

enum port_answer { PORT_ACCEPTS, PORT_REFUSES, PORT_SILENT };

struct attempt {
    struct sim_host *from, *to;
    enum sim_port port;
    bool at_virtual_ip;
    uint64_t waited_ms;
    struct cluster *cluster;
    uint64_t key;
    bool reached;
    struct timer timer;
};

static struct port_state {
    struct port_obstacles obstacles;
    unsigned life; /* of the process that has seen these handshakes */
    uint64_t any_ms, virtual_ms;
} states[SIM_HOSTS_MAX + 1];
static struct world *the_world; /* NULL until the first handshake */

struct port_obstacles *ports_obstacles(const struct sim_host *h)
{
    return &states[h->n].obstacles;
}

static bool drops_new(const struct sim_host *h, enum sim_port port, unsigned direction)
{
    return (firewall_directions(ports_obstacles(h)->stateful_rules, port) & direction) != 0;
}

static struct port_state *state_of(const struct sim_host *h)
{
    struct port_state *s = &states[h->n];
    if (s->life != h->life) {
        *s = (struct port_state){.obstacles = s->obstacles, .life = h->life};
    }
    return s;
}

static void note_handshake(const struct sim_host *h, bool at_virtual_ip)
{
    struct port_state *s = state_of(h);
    the_world = h->w;
    s->any_ms = world_ms(h->w);
    s->virtual_ms = at_virtual_ip ? s->any_ms : s->virtual_ms;
}

bool ports_admit_client(const struct sim_host *h, bool at_virtual_ip)
{
    if (drops_new(h, SIM_PORT_API, BLOCK_IN) ||
        (at_virtual_ip && ports_obstacles(h)->virtual_ip_drops_clients)) {
        return false;
    }
    if (at_virtual_ip) { /* other visits take no network, like a command on that machine */
        note_handshake(h, true);
    }
    return true;
}

static uint64_t age_of(uint64_t at_ms)
{
    return at_ms != 0 ? world_ms(the_world) - at_ms : ARRIVALS_LONG_AGO_MS;
}

struct arrival_ages __wrap_arrivals_ages(void);
struct arrival_ages __wrap_arrivals_ages(void)
{
    const struct port_state *s =
        the_world == NULL ? &states[0]
                          : state_of(&the_world->hosts[sim_running_group(the_world->sim)]);
    return s->obstacles.accept_queue_full
               ? (struct arrival_ages){0}
               : (struct arrival_ages){age_of(s->any_ms), age_of(s->virtual_ms)};
}

struct sim_host *ports_owner(struct world *w, const char *address)
{
    const char *name = strstr(address, "host");
    unsigned long n = name != NULL ? strtoul(name + strlen("host"), NULL, 10) : 0;
    if (n < 1 || n > w->host_count) {
        world_fail(w, "no host has the address %s", address);
    }
    return &w->hosts[n];
}

static enum sim_port port_of(const char *url)
{
    if (strstr(url, ":9293") != NULL) {
        return SIM_PORT_DATA;
    }
    return strstr(url, ":9294") != NULL ? SIM_PORT_CONSENSUS : SIM_PORT_API;
}

static bool packet_passes(const struct sim_host *from, const struct sim_host *to,
                          enum sim_port port)
{
    struct world *w = from->w;
    if (port == SIM_PORT_API && w->two_networks) {
        return address_on_network(from) && address_on_network(to);
    }
    return !w->cut[from->n][to->n] && world_ms(w) >= w->held_until_ms[from->n][to->n] &&
           (w->loss_per_mille == 0 || world_below(w, 1000) >= w->loss_per_mille);
}

static bool is_blocked(const struct sim_host *from, const struct sim_host *to, enum sim_port port)
{
    return from->w->blocked[port][from->n][to->n] || drops_new(from, port, BLOCK_OUT) ||
           drops_new(to, port, BLOCK_IN);
}

/* What becomes of the first packet of a connection. */
static enum port_answer knock(const struct sim_host *from, const struct sim_host *to,
                              enum sim_port port)
{
    if (!to->has_power || is_blocked(from, to, port) || !packet_passes(from, to, port) ||
        !packet_passes(to, from, port)) {
        return PORT_SILENT;
    }
    return to->up ? PORT_ACCEPTS : PORT_REFUSES;
}

static uint64_t round_trip_ms(struct world *w)
{
    return 2 * (w->delay_min_us + world_below(w, w->delay_max_us - w->delay_min_us + 1)) / 1000;
}

/* --- probes of a port ----------------------------------------------------------------------- */

static void attempt_ends(struct timer *timer)
{
    struct attempt *a = container_of(timer, struct attempt, timer);
    if (!a->reached && a->to != NULL && is_blocked(a->from, a->to, a->port) &&
        firewall_is_noticed(a->from, a->port)) {
        cluster_probe_filtered(a->cluster, a->key);
    } else {
        cluster_probed(a->cluster, a->key, a->reached);
    }
    free(a);
}

static bool is_obstructed(const struct attempt *a)
{
    const struct port_obstacles *o = ports_obstacles(a->to);
    return a->port == SIM_PORT_API &&
           (o->accept_queue_full || (a->at_virtual_ip && o->virtual_ip_drops_hosts) ||
            (o->lost_percent != 0 && world_below(a->to->w, 100) < o->lost_percent));
}

static void attempt_knocks(struct timer *timer)
{
    struct attempt *a = container_of(timer, struct attempt, timer);
    enum port_answer answer =
        a->to != NULL && !is_obstructed(a) ? knock(a->from, a->to, a->port) : PORT_SILENT;
    uint64_t left_ms = cluster_probe_timeout_ms(a->key) - a->waited_ms;
    uint64_t takes_ms = answer == PORT_SILENT
                            ? UINT64_MAX
                            : round_trip_ms(a->from->w) + 2 * delays_between(a->from->n, a->to->n);
    uint64_t resend_ms = a->waited_ms + RESEND_MS; /* the pause doubles each time */
    if (answer == PORT_SILENT && resend_ms < left_ms) {
        a->waited_ms += resend_ms;
        timer_start(timer, resend_ms);
        return;
    }
    bool at_api = answer == PORT_ACCEPTS && a->port == SIM_PORT_API;
    takes_ms += at_api ? ports_obstacles(a->to)->queued_ms : 0;
    a->reached = answer == PORT_ACCEPTS && takes_ms < left_ms;
    if (a->reached && at_api && a->to != a->from) {
        note_handshake(a->to, a->at_virtual_ip);
    }
    timer_init(timer, a->from->control, attempt_ends);
    timer_start(timer, takes_ms < left_ms ? takes_ms : left_ms);
}

/* NULL: nobody has it. */
static struct sim_host *owner_of_virtual_ip(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (address_here(&w->hosts[n])) {
            return &w->hosts[n];
        }
    }
    return NULL;
}

void ports_probe(struct sim_host *h, struct cluster *cluster, uint64_t key, const char *url)
{
    struct attempt *a = malloc(sizeof(*a)); /* left behind if the host dies */
    tsr_assert(a != NULL);
    bool at_virtual_ip = strstr(url, SIM_VIRTUAL_IP) != NULL;
    *a = (struct attempt){.from = h,
                          .to = at_virtual_ip ? owner_of_virtual_ip(h->w) : ports_owner(h->w, url),
                          .at_virtual_ip = at_virtual_ip,
                          .port = port_of(url),
                          .cluster = cluster,
                          .key = key};
    timer_init(&a->timer, h->control, attempt_knocks);
    timer_start(&a->timer, 0);
}

/* --- probes of the packet size -------------------------------------------------------------- */

struct measuring {
    struct timer timer;
    struct cluster *cluster;
    unsigned to;
    struct packet_loss loss;
};

static void measured(struct timer *timer)
{
    struct measuring *m = container_of(timer, struct measuring, timer);
    cluster_packets_measured(m->cluster, m->to, m->loss);
    free(m);
}

void ports_probe_packets(struct sim_host *h, struct cluster *cluster, unsigned to)
{
    enum { GIVES_UP_MS = 3000 }; /* the daemon's probe, on a packet that is not acknowledged */
    struct measuring *m = malloc(sizeof(*m)); /* left behind if the host dies */
    tsr_assert(m != NULL);
    *m = (struct measuring){.cluster = cluster, .to = to};
    enum port_answer answer = knock(h, &h->w->hosts[to], SIM_PORT_DATA);
    unsigned size_max = (unsigned)net_size_max(h->w, h->n, to);
    uint64_t ms = answer == PORT_SILENT ? TIMEOUT_MS : round_trip_ms(h->w);
    if (answer == PORT_ACCEPTS && size_max != 0) {
        m->loss = (struct packet_loss){.arrives = size_max, .lost = size_max + 1};
        ms += GIVES_UP_MS;
    }
    timer_init(&m->timer, h->control, measured);
    timer_start(&m->timer, ms);
}

/* --- POST /v1/generation -------------------------------------------------------------------- */

/* Either host may die at any moment, so it is never freed. */
struct question {
    struct meet_request *req; /* NULL: it has ended */
    struct sim_host *from, *to;
    unsigned from_life;
    struct cluster_call call;
    json_t *answer;
    struct timer timer; /* the asker's: for the deadline, or for the answer on its way */
};

static void question_ends(struct timer *timer)
{
    struct question *q = container_of(timer, struct question, timer);
    struct meet_request *req = q->req;
    q->req = NULL;
    req->answer = q->answer;
    req->done(req);
}

static void question_answered(struct cluster_call *call, int status, json_t *result,
                              const struct err *err)
{
    struct question *q = call->arg;
    (void)err;
    bool waits = q->req != NULL && q->from->process != NULL && q->from->life == q->from_life;
    if (waits && packet_passes(q->to, q->from, SIM_PORT_API)) {
        q->answer = status == 0 ? json_deep_copy(result) : NULL;
        timer_start(&q->timer, round_trip_ms(q->from->w) / 2);
    }
}

static void question_arrives(void *arg)
{
    struct question *q = arg;
    if (q->to->up) {
        cluster_call(q->to->cluster, &q->call);
    }
}

void ports_ask_generation(struct sim_host *h, struct meet_request *req)
{
    struct world *w = h->w;
    struct question *q = malloc(sizeof(*q));
    tsr_assert(q != NULL);
    *q = (struct question){
        .req = req, .from = h, .to = ports_owner(w, req->url), .from_life = h->life};
    timer_init(&q->timer, h->control, question_ends);
    enum port_answer answer = knock(h, q->to, SIM_PORT_API);
    if (answer != PORT_ACCEPTS) {
        timer_start(&q->timer, answer == PORT_SILENT ? MEET_CONNECT_MS : round_trip_ms(w));
        return;
    }
    q->call = (struct cluster_call){.loop = q->to->worker,
                                    .method = "generation.meet",
                                    .args = json_parse(req->text, strlen(req->text)),
                                    .cb = question_answered,
                                    .arg = q};
    timer_start(&q->timer, MEET_TIMEOUT_MS);
    sim_after(w->sim, 0, round_trip_ms(w) * 1500, question_arrives, NULL, q);
}
