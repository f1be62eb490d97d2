#include "sim_peer.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "heap.h"
#include "tessera/base/assert.h"
#include "tessera/base/list.h"

enum { HOSTS_MAX = 64, SLICE_MS = 250 };

/* One direction between two hosts. With a bandwidth, image data passes one message after the
 * other, as on the connection for large bodies. */
struct link {
    struct list queue;
    struct timer timer; /* on the receiver's loop: the present slice has passed */
    size_t size_max;    /* larger messages are lost; 0: none are */
};

struct host {
    struct peer_net net;
    struct sim_peers *peers;
    uint64_t id;
    unsigned slot;
    uint64_t life; /* counts restarts; messages for an earlier life are dropped */
    uint64_t sent, delay_ms;
    bool there, down;
    bool deaf;         /* it makes calls, but nothing listens at its port */
    uint32_t protocol; /* only hosts with the same one can connect */
    const struct peer_service *service;
    struct list calls;           /* open calls made by this host; its loop's */
    struct list ending;          /* those whose callback is posted */
    struct link from[HOSTS_MAX]; /* by the sender's slot */
};

/* `all` has everything that is allocated, because a crashed host's loop may drop tasks without
 * running them. */
struct item {
    struct list node;
    struct sim_peers *peers;
    void *head, *body;
};

struct sim_peers {
    pthread_mutex_t mutex;
    struct host *hosts[HOSTS_MAX];
    unsigned host_count;
    uint64_t delay_min_ms, delay_max_ms;
    unsigned loss_per_mille, damage_per_mille;
    bool zstd;
    uint64_t bytes_per_second; /* 0: no limit */
    bool cut[HOSTS_MAX][HOSTS_MAX];
    bool blocked[HOSTS_MAX][HOSTS_MAX]; /* by the slots of caller and server */
    struct list all;
    uint64_t number;
    struct sim_peers_stats stats;
};

struct sim_call {
    struct item item;
    struct list node; /* in host->calls */
    struct host *host;
    uint64_t to, number;
    struct peer_call *call; /* NULL: nobody waits any more */
    struct timer timer;
    struct task task;
    bool done;
    int status;
};

enum kind { REQUEST, REPLY, LOST /* connections to `about` broke; 0 = to all */ };

struct message {
    struct item item;
    enum kind kind;
    struct host *from, *to;
    uint64_t from_life, to_life;
    uint64_t number, about, delay_ms;
    enum peer_call_type type;
    bool more, is_zstd, takes_zstd, caller_hashes;
    int code;
    size_t head_size, body_size;
    uint64_t began_ms; /* of its call */
    struct list node;  /* in a link's queue */
    size_t unsent;
    struct task task;
    struct timer timer;
};

struct sim_request {
    struct item item;
    struct peer_request req;
    struct host *from, *to;
    uint64_t from_life, to_life;
    uint64_t number, began_ms;
};

enum fate { ARRIVES, IS_LOST, IS_REFUSED };

/* --- memory --------------------------------------------------------------------------------- */

/* The network has memory also when a test lets it run out. */
static void *zeroed(size_t size)
{
    heap_pause(true);
    void *memory = calloc(1, size);
    heap_pause(false);
    return memory;
}

static void *item_new(struct sim_peers *peers, size_t size)
{
    struct item *item = zeroed(size);
    tsr_assert(item);
    item->peers = peers;
    pthread_mutex_lock(&peers->mutex);
    list_push(&peers->all, &item->node);
    pthread_mutex_unlock(&peers->mutex);
    return item;
}

static void item_free(struct item *item)
{
    pthread_mutex_lock(&item->peers->mutex);
    list_remove(&item->node);
    pthread_mutex_unlock(&item->peers->mutex);
    free(item->head);
    free(item->body);
    free(item);
}

static void *copy_of(struct peer_bytes in)
{
    void *copy = zeroed(in.size ? in.size : 1);
    tsr_assert(copy);
    if (in.size) {
        memcpy(copy, in.data, in.size);
    }
    return copy;
}

/* --- chance and faults ---------------------------------------------------------------------- */

static struct host *host_find(struct sim_peers *peers, uint64_t id)
{
    for (unsigned i = 0; i < peers->host_count; i++) {
        if (peers->hosts[i]->id == id) {
            return peers->hosts[i];
        }
    }
    return NULL;
}

static bool is_cut(const struct host *from, const struct host *to, enum kind kind)
{
    const struct host *caller = kind == REQUEST ? from : to, *server = kind == REQUEST ? to : from;
    return from->peers->cut[from->slot][to->slot] ||
           from->peers->blocked[caller->slot][server->slot];
}

/* What happens to a message that @from sends now, and how long it takes. On the loop of @from. */
static enum fate fate_of(struct host *from, struct host *to, enum kind kind, size_t size,
                         uint64_t *delay_ms)
{
    struct sim_peers *peers = from->peers;
    uint64_t chance[2];
    loop_random(from->net.loop, chance, sizeof(chance));
    pthread_mutex_lock(&peers->mutex);
    enum fate fate = ARRIVES;
    size_t size_max = to->from[from->slot].size_max;
    if (from->down || !to->there || to->down) {
        fate = IS_REFUSED;
        peers->stats.refused++;
    } else if (is_cut(from, to, kind) || chance[0] % 1000 < peers->loss_per_mille ||
               (size_max != 0 && size > size_max)) {
        fate = IS_LOST;
        peers->stats.lost++;
    }
    uint64_t spread = peers->delay_max_ms - peers->delay_min_ms;
    *delay_ms = peers->delay_min_ms + (spread ? chance[1] % (spread + 1) : 0);
    *delay_ms += from != to ? from->delay_ms + to->delay_ms : 0;
    pthread_mutex_unlock(&peers->mutex);
    return fate;
}

/* The handshake of a new connection fails, which the caller only learns if packets pass. */
static bool turns_away(struct host *from, struct host *to)
{
    pthread_mutex_lock(&from->peers->mutex);
    bool refuses = to->deaf || to->protocol != from->protocol;
    from->peers->stats.refused += refuses;
    pthread_mutex_unlock(&from->peers->mutex);
    return refuses;
}

static bool life_is(struct host *host, uint64_t life)
{
    pthread_mutex_lock(&host->peers->mutex);
    bool same = host->there && host->life == life;
    pthread_mutex_unlock(&host->peers->mutex);
    return same;
}

static uint64_t life_of(struct host *host)
{
    pthread_mutex_lock(&host->peers->mutex);
    uint64_t life = host->life;
    pthread_mutex_unlock(&host->peers->mutex);
    return life;
}

static void count(struct sim_peers *peers, uint64_t *counter)
{
    pthread_mutex_lock(&peers->mutex);
    (*counter)++;
    pthread_mutex_unlock(&peers->mutex);
}

/* --- the caller's side ---------------------------------------------------------------------- */

static void call_finish(struct sim_call *c, struct peer_bytes head, struct peer_bytes body)
{
    struct peer_call *call = c->call;
    c->call = NULL;
    list_remove(&c->node);
    if (call) {
        call->state[0] = NULL;
        call->cb(call, c->status, head, body);
    }
    item_free(&c->item);
}

static void call_finish_task(struct task *task)
{
    struct peer_bytes none = {NULL, 0};
    call_finish(container_of(task, struct sim_call, task), none, none);
}

static void call_complete(struct sim_call *c, int status)
{
    if (c->done) {
        return;
    }
    c->done = true;
    c->status = status;
    timer_stop(&c->timer);
    list_remove(&c->node);
    list_push(&c->host->ending, &c->node);
    c->task.run = call_finish_task;
    loop_post(c->host->net.loop, &c->task);
}

static void call_timeout_cb(struct timer *timer)
{
    struct sim_call *c = container_of(timer, struct sim_call, timer);
    uint64_t left_ms = peer_call_time_left(c->call, loop_now_ms(c->host->net.loop));
    if (left_ms > 0) {
        timer_start(timer, left_ms);
    } else {
        call_complete(c, TSR_ETIMEOUT);
    }
}

/* The real client goes by the size of a body, but simulated chunks are small. */
static bool is_bulk(enum peer_call_type type)
{
    return type == PEER_CHUNK_PUT || type == PEER_CHUNK_GET || type == PEER_MANIFEST_GET ||
           type == PEER_CACHE_CHUNK;
}

/* Bytes of @m have moved. A request is only ahead of the calls that were made after it. */
static void note_traffic(const struct message *m)
{
    bool request = m->kind == REQUEST;
    struct host *caller = request ? m->from : m->to, *server = request ? m->to : m->from;
    list_each(node, &caller->calls)
    {
        struct sim_call *c = container_of(node, struct sim_call, node);
        if (c->to == server->id && is_bulk(c->call->type) && (!request || c->number >= m->number)) {
            peer_call_note_traffic(c->call, m->began_ms, loop_now_ms(caller->net.loop));
        }
        if (!request && c->number == m->number) {
            c->call->received = m->head_size + m->body_size - m->unsent;
        }
    }
}

static void message_send(struct message *m, uint64_t delay_ms);

static void sim_call_start(struct peer_net *net, struct peer_call *call)
{
    struct host *host = container_of(net, struct host, net);
    struct sim_peers *peers = host->peers;
    struct sim_call *c = item_new(peers, sizeof(*c));
    pthread_mutex_lock(&peers->mutex);
    struct host *to = host_find(peers, call->host_id);
    c->number = ++peers->number;
    peers->stats.calls++;
    pthread_mutex_unlock(&peers->mutex);
    c->host = host;
    c->to = call->host_id;
    c->call = call;
    call->received = 0;
    memset(call->state, 0, sizeof(call->state));
    call->state[0] = c;
    list_push(&host->calls, &c->node);
    timer_init(&c->timer, net->loop, call_timeout_cb);
    timer_start(&c->timer, peer_call_time_left(call, call->began_ms));
    if (call->head.size > PEER_HEAD_MAX || call->body.size > PEER_BODY_MAX) {
        call_complete(c, TSR_ETOOBIG);
        return;
    }
    uint64_t delay_ms = 0;
    enum fate fate =
        to ? fate_of(host, to, REQUEST, call->head.size + call->body.size, &delay_ms) : IS_REFUSED;
    if (fate == ARRIVES && turns_away(host, to)) {
        fate = IS_REFUSED;
    }
    if (fate == IS_REFUSED) {
        call_complete(c, TSR_ECONNECT);
    }
    if (fate != ARRIVES) {
        return;
    }
    struct message *m = item_new(peers, sizeof(*m));
    m->kind = REQUEST;
    m->from = host;
    m->to = to;
    m->from_life = life_of(host);
    m->to_life = life_of(to);
    m->number = c->number;
    m->type = call->type;
    m->more = call->more;
    m->began_ms = call->began_ms;
    m->item.head = copy_of(call->head);
    m->is_zstd = call->sent_zstd = peers->zstd && call->zstd_body.size > 0;
    m->takes_zstd = peers->zstd && call->takes_zstd;
    m->caller_hashes = call->caller_hashes;
    m->item.body = copy_of(m->is_zstd ? call->zstd_body : call->body);
    m->head_size = call->head.size;
    m->body_size = m->is_zstd ? call->zstd_body.size : call->body.size;
    message_send(m, delay_ms);
}

static void sim_call_cancel(struct peer_net *net, struct peer_call *call)
{
    struct sim_call *c = call->state[0];
    (void)net;
    if (c) {
        call_complete(c, TSR_ECANCELED);
    }
}

static const struct peer_net_ops sim_ops = {.call = sim_call_start, .cancel = sim_call_cancel};

/* --- the server's side ---------------------------------------------------------------------- */

static void reply_send(const struct sim_request *r, int code, struct peer_bytes head,
                       struct peer_bytes body)
{
    struct host *from = r->to, *to = r->from;
    uint64_t delay_ms = 0;
    if (!life_is(from, r->to_life) ||
        fate_of(from, to, REPLY, head.size + body.size, &delay_ms) != ARRIVES) {
        return; /* the host is down, and the caller learns that by itself */
    }
    struct message *m = item_new(from->peers, sizeof(*m));
    m->kind = REPLY;
    m->from = from;
    m->to = to;
    m->from_life = r->to_life;
    m->to_life = r->from_life;
    m->number = r->number;
    m->type = r->req.type;
    m->began_ms = r->began_ms;
    m->code = code;
    m->is_zstd = r->req.reply_is_zstd;
    m->item.head = copy_of(head);
    m->item.body = copy_of(body);
    m->head_size = head.size;
    m->body_size = body.size;
    unsigned damage = m->is_zstd && m->type == PEER_CHUNK_GET ? from->peers->damage_per_mille : 0;
    if (damage > 0 && loop_random_u64(from->net.loop) % 1000 < damage) {
        ((uint8_t *)m->item.body)[loop_random_u64(from->net.loop) % body.size] ^= 0xff;
        count(from->peers, &from->peers->stats.damaged);
    }
    count(from->peers, &from->peers->stats.replied);
    message_send(m, delay_ms);
}

static void sim_reply(struct peer_request *req, int code, struct peer_bytes head,
                      struct peer_bytes body)
{
    struct sim_request *r = container_of(req, struct sim_request, req);
    reply_send(r, code, head, body);
    item_free(&r->item);
}

static void request_arrives(struct message *m)
{
    struct host *host = m->to;
    const struct peer_service *service = host->service;
    struct sim_request *r = item_new(host->peers, sizeof(*r));
    r->from = m->from;
    r->to = m->to;
    r->from_life = m->from_life;
    r->to_life = m->to_life;
    r->number = m->number;
    r->began_ms = m->began_ms;
    r->item.head = m->item.head;
    r->item.body = m->item.body;
    m->item.head = m->item.body = NULL;
    r->req = (struct peer_request){
        .from_host = m->from->id,
        .type = m->type,
        .head = {r->item.head, m->head_size},
        .body = {r->item.body, m->body_size},
        .more = m->more,
        .is_zstd = m->is_zstd,
        .takes_zstd = m->takes_zstd,
        .caller_hashes = m->caller_hashes,
        .loop = host->net.loop,
        .reply = sim_reply,
    };
    count(host->peers, &host->peers->stats.delivered);
    if (service && service->handlers[m->type].fn) {
        service->handlers[m->type].fn(service->handlers[m->type].arg, &r->req);
    } else {
        struct peer_bytes none = {NULL, 0};
        sim_reply(&r->req, TSR_ENOTSUP, none, none);
    }
}

static void reply_arrives(struct message *m)
{
    if (is_bulk(m->type)) {
        note_traffic(m);
    }
    list_each(node, &m->to->calls)
    {
        struct sim_call *c = container_of(node, struct sim_call, node);
        if (c->number == m->number) {
            c->done = true;
            c->status = m->code;
            c->call->reply_is_zstd = m->is_zstd;
            timer_stop(&c->timer);
            call_finish(c, (struct peer_bytes){m->item.head, m->head_size},
                        (struct peer_bytes){m->item.body, m->body_size});
            return;
        }
    }
}

static void connections_broke(struct message *m)
{
    list_each(node, &m->to->calls)
    {
        struct sim_call *c = container_of(node, struct sim_call, node);
        if (m->about == 0 || c->to == m->about) {
            call_complete(c, TSR_ECONNECT);
        }
    }
}

/* --- messages ------------------------------------------------------------------------------- */

static void message_arrives(struct message *m)
{
    bool alive = life_is(m->to, m->to_life);
    pthread_mutex_lock(&m->item.peers->mutex);
    bool down = m->to->down && m->kind != LOST;
    pthread_mutex_unlock(&m->item.peers->mutex);
    if (alive && !down) {
        switch (m->kind) {
        case REQUEST:
            request_arrives(m);
            break;
        case REPLY:
            reply_arrives(m);
            break;
        case LOST:
            connections_broke(m);
            break;
        }
    }
    item_free(&m->item);
}

static void message_timer_cb(struct timer *timer)
{
    message_arrives(container_of(timer, struct message, timer));
}

static void message_task(struct task *task)
{
    struct message *m = container_of(task, struct message, task);
    if (m->delay_ms == 0) {
        message_arrives(m);
        return;
    }
    timer_init(&m->timer, m->to->net.loop, message_timer_cb);
    timer_start(&m->timer, m->delay_ms);
}

static void message_post(struct message *m)
{
    m->task.run = message_task;
    loop_post(m->to->net.loop, &m->task);
}

static void link_send_slice(struct link *link)
{
    struct message *m = container_of(link->queue.next, struct message, node);
    uint64_t rate = m->item.peers->bytes_per_second;
    size_t most = rate != 0 ? (size_t)(1 + rate * SLICE_MS / 1000) : m->unsent;
    size_t size = m->unsent < most ? m->unsent : most;
    m->unsent -= size;
    m->item.peers->stats.limited_bytes += size;
    timer_start(&link->timer, rate != 0 ? size * 1000 / rate : 0);
}

static void link_clear(struct link *link)
{
    struct list *node;
    while ((node = list_pop(&link->queue))) {
        timer_stop(&link->timer);
        item_free(&container_of(node, struct message, node)->item);
    }
}

static void link_slice_passed(struct timer *timer)
{
    struct link *link = container_of(timer, struct link, timer);
    struct message *m = container_of(link->queue.next, struct message, node);
    if (is_cut(m->from, m->to, m->kind)) {
        link_clear(link);
        return;
    }
    note_traffic(m);
    if (m->unsent == 0) {
        list_remove(&m->node);
        message_post(m);
    }
    if (!list_empty(&link->queue)) {
        link_send_slice(link);
    }
}

static void message_send(struct message *m, uint64_t delay_ms)
{
    m->delay_ms = delay_ms;
    if (m->item.peers->bytes_per_second == 0 || !is_bulk(m->type) || m->body_size == 0) {
        message_post(m);
        return;
    }
    struct link *link = &m->to->from[m->from->slot];
    bool idle = list_empty(&link->queue);
    m->from->sent += m->body_size;
    m->unsent = m->head_size + m->body_size;
    list_push(&link->queue, &m->node);
    if (idle) {
        timer_init(&link->timer, m->to->net.loop, link_slice_passed);
        link_send_slice(link);
    }
}

/* Ends everybody's calls to @host, and with @own also its own calls to everybody. */
static void tell_broken(struct sim_peers *peers, struct host *host, bool own)
{
    for (unsigned i = 0; i < peers->host_count; i++) {
        struct host *other = peers->hosts[i];
        if (!other->there || (other == host && !own)) {
            continue;
        }
        struct message *m = item_new(peers, sizeof(*m));
        m->kind = LOST;
        m->from = host;
        m->to = other;
        m->to_life = life_of(other);
        m->about = other == host ? 0 : host->id;
        message_send(m, 0);
    }
}

/* --- set-up and faults ---------------------------------------------------------------------- */

struct sim_peers *sim_peers_new(void)
{
    struct sim_peers *peers = calloc(1, sizeof(*peers));
    tsr_assert(peers);
    pthread_mutex_init(&peers->mutex, NULL);
    list_init(&peers->all);
    return peers;
}

void sim_peers_free(struct sim_peers *peers)
{
    struct list *node;
    while ((node = list_pop(&peers->all))) {
        struct item *item = container_of(node, struct item, node);
        free(item->head);
        free(item->body);
        free(item);
    }
    for (unsigned i = 0; i < peers->host_count; i++) {
        free(peers->hosts[i]);
    }
    pthread_mutex_destroy(&peers->mutex);
    free(peers);
}

struct peer_net *sim_peers_add(struct sim_peers *peers, uint64_t host_id, struct loop *loop,
                               const struct peer_service *service)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *host = host_find(peers, host_id);
    if (!host) {
        tsr_assert(peers->host_count < HOSTS_MAX);
        host = calloc(1, sizeof(*host));
        tsr_assert(host);
        host->peers = peers;
        host->id = host_id;
        host->slot = peers->host_count;
        host->net.ops = &sim_ops;
        list_init(&host->calls);
        list_init(&host->ending);
        for (unsigned i = 0; i < HOSTS_MAX; i++) {
            list_init(&host->from[i].queue);
        }
        peers->hosts[peers->host_count++] = host;
    }
    tsr_assert(!host->there);
    host->net.loop = loop;
    host->service = service;
    host->there = true;
    host->down = host->deaf = false;
    host->protocol = 0;
    host->life++;
    pthread_mutex_unlock(&peers->mutex);
    return &host->net;
}

struct peer_net *sim_peers_net(struct sim_peers *peers, uint64_t host_id)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *host = host_find(peers, host_id);
    pthread_mutex_unlock(&peers->mutex);
    return host ? &host->net : NULL;
}

void sim_peers_delay(struct sim_peers *peers, uint64_t min_ms, uint64_t max_ms)
{
    tsr_assert(min_ms <= max_ms);
    pthread_mutex_lock(&peers->mutex);
    peers->delay_min_ms = min_ms;
    peers->delay_max_ms = max_ms;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_delay_host(struct sim_peers *peers, uint64_t host_id, uint64_t ms)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *host = host_find(peers, host_id);
    tsr_assert(host);
    host->delay_ms = ms;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_loss(struct sim_peers *peers, unsigned per_mille)
{
    pthread_mutex_lock(&peers->mutex);
    peers->loss_per_mille = per_mille;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_bandwidth(struct sim_peers *peers, uint64_t bytes_per_second)
{
    peers->bytes_per_second = bytes_per_second;
}

void sim_peers_zstd(struct sim_peers *peers, bool known)
{
    peers->zstd = known;
}

void sim_peers_damage_frames(struct sim_peers *peers, unsigned per_mille)
{
    peers->damage_per_mille = per_mille;
}

void sim_peers_lose_large(struct sim_peers *peers, uint64_t from, uint64_t to, size_t size_max)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *a = host_find(peers, from), *b = host_find(peers, to);
    tsr_assert(a && b);
    b->from[a->slot].size_max = size_max;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_down(struct sim_peers *peers, uint64_t host_id, bool down)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *host = host_find(peers, host_id);
    tsr_assert(host);
    bool broke = down && !host->down;
    host->down = down;
    pthread_mutex_unlock(&peers->mutex);
    if (broke) {
        tell_broken(peers, host, true);
    }
}

void sim_peers_port(struct sim_peers *peers, uint64_t host_id, bool listens, uint32_t protocol)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *host = host_find(peers, host_id);
    tsr_assert(host);
    host->deaf = !listens;
    host->protocol = protocol;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_cut(struct sim_peers *peers, uint64_t from, uint64_t to, bool cut)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *a = host_find(peers, from), *b = host_find(peers, to);
    tsr_assert(a && b);
    peers->cut[a->slot][b->slot] = cut;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_block(struct sim_peers *peers, uint64_t from, uint64_t to, bool blocked)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *a = host_find(peers, from), *b = host_find(peers, to);
    tsr_assert(a && b);
    peers->blocked[a->slot][b->slot] = blocked;
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_heal(struct sim_peers *peers)
{
    pthread_mutex_lock(&peers->mutex);
    memset(peers->cut, 0, sizeof(peers->cut));
    memset(peers->blocked, 0, sizeof(peers->blocked));
    peers->loss_per_mille = 0;
    for (unsigned i = 0; i < peers->host_count; i++) {
        peers->hosts[i]->down = false;
    }
    pthread_mutex_unlock(&peers->mutex);
}

void sim_peers_crash(struct sim_peers *peers, uint64_t host_id)
{
    pthread_mutex_lock(&peers->mutex);
    struct host *host = host_find(peers, host_id);
    tsr_assert(host && host->there);
    host->there = false;
    host->service = NULL;
    host->life++;
    pthread_mutex_unlock(&peers->mutex);
    struct list *node;
    while ((node = list_pop(&host->ending))) {
        container_of(node, struct sim_call, node)->call =
            NULL; /* the posted task finds no caller */
    }
    while ((node = list_pop(&host->calls))) {
        struct sim_call *c = container_of(node, struct sim_call, node);
        timer_stop(&c->timer);
        c->call = NULL;
        item_free(&c->item);
    }
    for (unsigned i = 0; i < peers->host_count; i++) {
        link_clear(&host->from[i]);
        link_clear(&peers->hosts[i]->from[host->slot]);
    }
    tell_broken(peers, host, false);
}

void sim_peers_stats(struct sim_peers *peers, struct sim_peers_stats *out)
{
    pthread_mutex_lock(&peers->mutex);
    *out = peers->stats;
    pthread_mutex_unlock(&peers->mutex);
}

uint64_t sim_peers_sent(struct sim_peers *peers, uint64_t host_id)
{
    return host_find(peers, host_id)->sent;
}
