/* Consensus messages: ordered while a connection lives. When one breaks its receiver is told later;
 * what was on its way is lost, or comes late: until the receiver has heard of the end, or of the
 * next connection. */
#include <stdlib.h>
#include <string.h>

#include "delays.h"
#include "tessera/base/digest.h"
#include "tessera/consensus.h"
#include "world.h"

struct packet {
    struct world *w;
    unsigned from, to, life, connection;
    uint64_t from_id;
    struct peer_life hello; /* of the sending process */
    bool broken;            /* not a message: the connection ended */
    size_t size;
    char data[];
};

static void packet_free(void *arg)
{
    free(arg);
}

/* May still be delivered. */
static bool connection_lives(const struct packet *p)
{
    const struct world *w = p->w;
    return p->connection >= w->heard[p->from][p->to] && p->connection > w->lost[p->from][p->to] &&
           w->hosts[p->from].raft_id == p->from_id;
}

struct refusal {
    struct task task;
    struct local_host *host;
    uint64_t by;
    int code;
};

static void refusal_arrives(struct task *task)
{
    struct refusal r = *container_of(task, struct refusal, task);
    free(task);
    host_link_refused(r.host, r.by, r.code);
}

/* The first message of a connection brings its hello. After a refusal, the sender waits a little
 * before it connects again. */
static bool is_admitted(const struct packet *p)
{
    struct world *w = p->w;
    struct sim_host *from = &w->hosts[p->from], *to = &w->hosts[p->to];
    if (w->greeted[p->from][p->to] == p->connection) {
        return true;
    }
    if (world_ms(w) < w->redial_ms[p->from][p->to]) {
        return false;
    }
    int rv = host_link_admit(&to->process->host, p->from_id, &p->hello, false);
    if (rv == 0) {
        w->greeted[p->from][p->to] = p->connection;
        return true;
    }
    w->redial_ms[p->from][p->to] = world_ms(w) + 50 + world_below(w, 450);
    if (from->up && from->process->host.life.mark == p->hello.mark && !w->cut[p->to][p->from]) {
        struct refusal *r = malloc(sizeof(*r)); /* left behind if the host dies */
        tsr_assert(r != NULL);
        *r = (struct refusal){{.run = refusal_arrives}, &from->process->host, to->raft_id, rv};
        loop_post(from->control, &r->task);
    }
    return false;
}

static void packet_arrive(void *arg)
{
    struct packet *p = arg;
    struct world *w = p->w;
    struct sim_host *to = &w->hosts[p->to];
    if (!to->up || to->life != p->life) {
        free(p);
        return;
    }
    if (to->paused_until_ms > world_ms(w)) { /* it waits in the socket */
        sim_after(w->sim, 0, (to->paused_until_ms - world_ms(w)) * 1000, packet_arrive, packet_free,
                  p);
        return;
    }
    if (p->broken) {
        world_note(w, "net %u->%u connection gone", p->from, p->to);
        if (w->heard[p->from][p->to] < p->connection) {
            w->heard[p->from][p->to] = p->connection;
        }
        host_link_disconnected(&to->process->host, p->from_id);
        /* A firewall that rejects connections looks like a process that has ended. */
        bool rejected = w->cut[p->to][p->from] && p->connection % 4 == 0;
        if (rejected || (!w->hosts[p->from].up && w->hosts[p->from].has_power)) {
            host_link_refused(&to->process->host, p->from_id, TSR_ECONNECT);
        }
    } else if (connection_lives(p) && is_admitted(p)) {
        w->heard[p->from][p->to] = p->connection;
        uint32_t crc = crc32c(0, p->data, p->size);
        world_mix(w, &crc, sizeof(crc));
        int rv = host_link_receive(&to->process->host, p->from_id, p->data, p->size);
        if (rv != 0) {
            world_fail(w, "host %u refuses a message of host %u: %s", p->to, p->from, err_name(rv));
        }
    }
    free(p);
}

static struct packet *packet_new(struct world *w, unsigned from, unsigned to, const void *data,
                                 size_t size)
{
    struct packet *p = malloc(sizeof(*p) + size);
    tsr_assert(p != NULL);
    p->w = w;
    p->from = from;
    p->to = to;
    p->life = w->hosts[to].life;
    p->connection = w->connection[from][to] + 1; /* from 1 */
    p->from_id = w->hosts[from].raft_id;
    p->broken = data == NULL;
    p->hello = p->broken ? (struct peer_life){0} : w->hosts[from].process->host.life;
    p->size = size;
    if (size > 0) {
        memcpy(p->data, data, size);
    }
    return p;
}

void net_break(struct world *w, unsigned from, unsigned to)
{
    if (from == to || w->hosts[from].raft_id == 0) {
        return;
    }
    if (world_below(w, 2) == 0) {
        w->lost[from][to] = w->connection[from][to] + 1;
    }
    w->connection[from][to]++;
    w->arrives_us[from][to] = w->log_link_busy_us[from][to] = 0;
    struct packet *p = packet_new(w, from, to, NULL, 0);
    sim_after(w->sim, 0, world_below(w, 400000), packet_arrive, packet_free, p);
}

size_t net_size_max(const struct world *w, unsigned a, unsigned b)
{
    size_t first = w->size_max[a], second = w->size_max[b];
    return first == 0 || (second != 0 && second < first) ? second : first;
}

/* When the last byte of a message has left. */
static uint64_t sent_us(struct world *w, unsigned from, unsigned to, size_t size)
{
    uint64_t now = sim_now_ns(w->sim) / 1000, *busy_us = &w->log_link_busy_us[from][to];
    if (w->log_bytes_per_ms == 0) {
        return now;
    }
    w->log_link_bytes += size;
    *busy_us = (*busy_us > now ? *busy_us : now) + size * 1000 / w->log_bytes_per_ms;
    return *busy_us;
}

static void net_send(struct consensus_net *net, uint64_t to_id, const char *address,
                     const void *data, size_t size)
{
    struct sim_host *from = container_of(net, struct sim_host, net);
    struct world *w = from->w;
    unsigned to = (unsigned)(to_id >> 16);
    (void)address;
    if (to < 1 || to > w->host_count || w->hosts[to].raft_id != to_id || !w->hosts[to].up ||
        w->cut[from->n][to] || w->blocked[SIM_PORT_CONSENSUS][from->n][to] ||
        pair_apart(w, from->n, to)) {
        return;
    }
    if (net_size_max(w, from->n, to) != 0 && size > net_size_max(w, from->n, to)) {
        return;
    }
    if (w->loss_per_mille > 0 && world_below(w, 1000) < w->loss_per_mille) {
        if (world_below(w, 2) == 0) {
            net_break(w, from->n, to);
        }
        return;
    }
    struct packet *p = packet_new(w, from->n, to, data, size);
    uint64_t now = sim_now_ns(w->sim) / 1000;
    uint64_t at = sent_us(w, from->n, to, size) + delays_between(from->n, to) * 1000 +
                  w->delay_min_us + world_below(w, w->delay_max_us - w->delay_min_us + 1);
    /* The clock has nanoseconds, so two messages that are due in the same microsecond can change
     * places. On a thin link, a heartbeat would often overtake the append that it waits behind. */
    uint64_t soonest = w->arrives_us[from->n][to] + (w->log_bytes_per_ms != 0 ? 1 : 0);
    if (at < soonest) {
        at = soonest;
    }
    w->arrives_us[from->n][to] = at;
    sim_after(w->sim, 0, at - now, packet_arrive, packet_free, p);
}

static size_t net_queued(struct consensus_net *net, uint64_t to)
{
    struct sim_host *from = container_of(net, struct sim_host, net);
    const struct world *w = from->w;
    uint64_t now = sim_now_ns(w->sim) / 1000, busy_us = w->log_link_busy_us[from->n][to >> 16];
    return busy_us > now ? (busy_us - now) * w->log_bytes_per_ms / 1000 : 0;
}

const struct consensus_net_ops sim_net_ops = {.send = net_send, .queued = net_queued};

void net_cut(struct world *w, unsigned from, unsigned to, bool cut)
{
    if (from == to || w->cut[from][to] == cut) {
        return;
    }
    w->cut[from][to] = cut;
    if (w->hosts[from].life > 0 && w->hosts[to].life > 0) {
        sim_peers_cut(w->peers, from, to, cut);
    }
    if (cut) {
        net_break(w, from, to);
    }
}

void net_hold(struct world *w, unsigned from, unsigned to, uint64_t ms)
{
    w->arrives_us[from][to] = sim_now_ns(w->sim) / 1000 + ms * 1000;
    w->held_until_ms[from][to] = world_ms(w) + ms;
    sim_peers_cut(w->peers, from, to, true);
}

void net_cut_silently(struct world *w, unsigned from, unsigned to)
{
    w->cut[from][to] = true;
    sim_peers_cut(w->peers, from, to, true);
}

void net_block(struct world *w, enum sim_port port, unsigned from, unsigned to, bool blocked)
{
    if (from == to || w->blocked[port][from][to] == blocked) {
        return;
    }
    w->blocked[port][from][to] = blocked;
    if (port == SIM_PORT_DATA && w->hosts[from].life > 0 && w->hosts[to].life > 0) {
        sim_peers_block(w->peers, from, to, blocked);
    } else if (port == SIM_PORT_CONSENSUS && blocked) {
        net_break(w, from, to);
    }
}

void net_firewall(struct world *w, enum sim_port port, unsigned n, unsigned directions)
{
    for (unsigned i = 1; i <= w->host_count; i++) {
        net_block(w, port, i, n, (directions & BLOCK_IN) != 0);
        net_block(w, port, n, i, (directions & BLOCK_OUT) != 0);
    }
}

void net_unblock(struct world *w)
{
    for (enum sim_port port = 0; port < SIM_PORTS; port++) {
        for (unsigned n = 1; n <= w->host_count; n++) {
            net_firewall(w, port, n, 0);
            w->hosts[n].api_closed = false;
            w->hosts[n].own_rules = 0;
        }
    }
}

bool net_blocked(const struct world *w, unsigned a, unsigned b)
{
    return w->blocked[SIM_PORT_DATA][a][b] || w->blocked[SIM_PORT_DATA][b][a] ||
           w->blocked[SIM_PORT_CONSENSUS][a][b] || w->blocked[SIM_PORT_CONSENSUS][b][a];
}

void net_started(struct world *w, unsigned n)
{
    for (unsigned i = 1; i <= w->host_count; i++) {
        if (i != n && w->hosts[i].life > 0) {
            sim_peers_cut(w->peers, n, i, w->cut[n][i]);
            sim_peers_cut(w->peers, i, n, w->cut[i][n]);
            sim_peers_block(w->peers, n, i, w->blocked[SIM_PORT_DATA][n][i]);
            sim_peers_block(w->peers, i, n, w->blocked[SIM_PORT_DATA][i][n]);
            sim_peers_lose_large(w->peers, n, i, net_size_max(w, n, i));
            sim_peers_lose_large(w->peers, i, n, net_size_max(w, n, i));
        }
    }
}

void net_ports(struct sim_host *h)
{
    const char *generation = lineage_id(&h->lineage);
    sim_peers_port(h->w->peers, h->n, h->up, crc32c(0, generation, strlen(generation)));
}

void net_heal(struct world *w)
{
    for (unsigned a = 1; a <= w->host_count; a++) {
        for (unsigned b = 1; b <= w->host_count; b++) {
            net_cut(w, a, b, false);
        }
    }
}

void net_speed(struct world *w, uint64_t min_us, uint64_t max_us)
{
    w->delay_min_us = min_us;
    w->delay_max_us = max_us;
    sim_peers_delay(w->peers, min_us / 1000, (max_us + 999) / 1000);
}

void net_loss(struct world *w, unsigned per_mille)
{
    w->loss_per_mille = per_mille;
    sim_peers_loss(w->peers, per_mille);
}

void net_lose_large(struct world *w, unsigned n, size_t size_max)
{
    w->size_max[n] = size_max;
    for (unsigned i = 1; i <= w->host_count; i++) {
        if (i != n && sim_peers_net(w->peers, i) != NULL && sim_peers_net(w->peers, n) != NULL) {
            sim_peers_lose_large(w->peers, n, i, net_size_max(w, n, i));
            sim_peers_lose_large(w->peers, i, n, net_size_max(w, n, i));
        }
    }
}

/* A simulated chunk stands for one of 4 MiB, beside which the other messages weigh nothing. */
void net_bandwidth(struct world *w, uint64_t chunk_ms)
{
    sim_peers_bandwidth(w->peers, chunk_ms != 0 ? SIM_CHUNK_BYTES * 1000 / chunk_ms : 0);
}

void net_log_bandwidth(struct world *w, uint64_t bytes_per_ms)
{
    w->log_bytes_per_ms = bytes_per_ms;
}
