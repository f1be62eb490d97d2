/* Serves calls of other hosts on one loop.
 *
 * A connection is accepted when TLS is done and the certificate's name was read. After the header
 * of a frame, the request is admitted and gets memory for head and body, which is filled directly
 * from the connection. The handler runs, and the reply is written from a copy or from the handler's
 * memory. Then everything that belongs to the request is freed.
 *
 * Limits: a large request counts with its length, and a request for a chunk or manifest with the
 * largest size of the reply. The sum stays below the server's limit, except that a connection with
 * nothing else open is always served. A connection that must wait is not read (paused) and stands
 * in a queue. Small calls never wait for memory. Each connection may have INFLIGHT_MAX open
 * requests, each until its reply is written.
 *
 * A host divides its memory among the servers of its loops. With many cores, that leaves each only
 * enough for one chunk, so the disk would write one at a time. Therefore a server may exceed its
 * limit up to RUNS_BYTES, as long as all servers together stay within theirs. A connection that
 * waits for that memory has open requests, whose end wakes it.
 *
 * A cache is not trusted, and may have been removed. So it has few connections, each with few open
 * requests of PEER_HEAD_MAX bytes together. Only its reports may be large.
 *
 * Failures: garbage, sizes over the limits, or a foreign certificate close the connection before
 * anything is allocated. So does an incomplete frame or an unread reply that does not move for 30
 * s. When a connection ends, its handlers finish, and their replies are dropped.
 *
 * Closing ends the listener, the connections, and then the open requests. Then the callback runs
 * from the loop. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "peer/frame.h"
#include "peer/memory.h"
#include "tessera/base/assert.h"
#include "tessera/base/metric.h"
#include "tessera/base/list.h"
#include "tessera/model/manifest.h"
#include "tessera/sys/frame_memory.h"
#include "tessera/sys/net.h"

enum {
    INFLIGHT_MAX = 256,
    CACHE_INFLIGHT_MAX = 32,
    CACHE_LINKS_MAX = 8,
    SMALL_MAX = 64 * 1024, /* never waits for memory */
    STALL_EVERY_MS = 10000,
    STALL_TICKS = 3,
    UNSENT_MAX = 256 * 1024,
    RUNS_BYTES = 68 * 1024 * 1024, /* two runs of chunks, with their heads */
};

/* The sums of `bound` and `held` over all servers of this process. */
static atomic_size_t all_bounds, all_held;

struct peer_server {
    struct loop *loop;
    struct listener *listener;
    char *cluster_id;
    const struct peer_service *service;
    size_t bound, held;
    struct payload_memory memory;
    struct list conns;
    struct list paused; /* connections that wait, in order of arrival */
    struct task resume_task;
    bool resume_posted;
    size_t served; /* requests that exist */
    bool closing, close_posted;
    struct task close_task;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* A connection. */
struct link {
    struct peer_server *server;
    struct conn *conn;
    struct list node, paused_node;
    struct list requests;
    uint64_t host_id;
    bool paused, closing;
    bool packs; /* the other side takes packed bodies */
    unsigned inflight;
    struct frame_stream stream;
    struct served *incoming; /* the request being received */
    uint8_t *stash;          /* data that was read before the pause and not processed yet */
    size_t stash_size;
    struct timer stall_timer;
    uint64_t bytes_in, bytes_handed, stall_mark;
    unsigned stall_ticks;
};

struct served {
    struct peer_request req;
    struct peer_server *server;
    struct link *link; /* NULL once the connection is gone */
    struct list node;  /* in link->requests */
    uint32_t number;
    size_t cost;
    uint8_t *head, *body;
    /* the reply */
    uint8_t header[FRAME_HEADER_PACKED];
    uint8_t *head_copy, *body_copy, *packed;
    size_t body_copy_size;
    void (*release)(void *arg);
    void *release_arg;
    struct conn_write write;
    struct task task;
};

static void link_feed(struct link *l, const uint8_t *data, size_t size);
static void link_read_cb(struct conn *conn, void *arg, int status, const void *data, size_t size);
static void resume_task(struct task *task);

/* --- ends ----------------------------------------------------------------------------------- */

static void server_close_task(struct task *task)
{
    struct peer_server *server = container_of(task, struct peer_server, close_task);
    server->close_posted = false;
    if (server->served > 0 || !list_empty(&server->conns) || server->resume_posted) {
        return;
    }
    void (*cb)(void *) = server->close_cb;
    void *arg = server->close_arg;
    atomic_fetch_sub(&all_bounds, server->bound);
    payload_memory_close(&server->memory);
    free(server->cluster_id);
    free(server);
    if (cb) {
        cb(arg);
    }
}

static void server_check_closed(struct peer_server *server)
{
    if (server->closing && !server->close_posted && server->served == 0 &&
        list_empty(&server->conns)) {
        server->close_posted = true;
        loop_post(server->loop, &server->close_task);
    }
}

static void resume_soon(struct peer_server *server)
{
    if (!server->resume_posted && !list_empty(&server->paused)) {
        server->resume_posted = true;
        loop_post(server->loop, &server->resume_task);
    }
}

/* The memory of the request is not needed while the reply is written. */
static void drop_request_memory(struct served *s)
{
    payload_put(&s->server->memory, s->head, s->req.head.size);
    payload_put_body(&s->server->memory, &s->req, s->body);
    s->head = s->body = NULL;
}

static void served_free(struct served *s)
{
    struct peer_server *server = s->server;
    if (s->link) {
        list_remove(&s->node);
        s->link->inflight--;
    }
    server->held -= s->cost;
    atomic_fetch_sub(&all_held, s->cost);
    server->served--;
    void (*release)(void *) = s->release;
    void *arg = s->release_arg;
    drop_request_memory(s);
    free(s->head_copy);
    free(s->packed);
    payload_put(&server->memory, s->body_copy, s->body_copy_size);
    free(s);
    if (release) {
        release(arg);
    }
    resume_soon(server);
    server_check_closed(server);
}

static void link_closed_cb(struct conn *conn, void *arg)
{
    struct link *l = arg;
    struct peer_server *server = l->server;
    (void)conn;
    list_each(node, &l->requests)
    {
        struct served *s = container_of(node, struct served, node);
        list_remove(&s->node);
        s->link = NULL; /* its handler still has it */
    }
    list_remove(&l->node);
    free(l->stash);
    free(l);
    server_check_closed(server);
}

static void link_close(struct link *l)
{
    if (l->closing) {
        return;
    }
    l->closing = true;
    timer_stop(&l->stall_timer);
    list_remove(&l->paused_node);
    if (l->incoming) { /* no handler knows it */
        struct served *s = l->incoming;
        l->incoming = NULL;
        served_free(s);
    }
    conn_close(l->conn, link_closed_cb, l);
}

static void link_drop(struct link *l, enum metric why)
{
    metric_add(why, 1);
    link_close(l);
}

/* --- replies -------------------------------------------------------------------------------- */

static void reply_written_cb(struct conn_write *write, int status)
{
    struct served *s = container_of(write, struct served, write);
    struct link *l = s->link;
    served_free(s);
    if (status != 0) {
        link_close(l);
    }
}

static void served_free_task(struct task *task)
{
    served_free(container_of(task, struct served, task));
}

static void add_iov(struct conn_write *w, const void *data, size_t size)
{
    if (size > 0) {
        union {
            const void *in;
            void *out; /* struct iovec has no const; a write does not change it */
        } u = {.in = data};
        w->iov[w->iov_count++] = (struct iovec){u.out, size};
    }
}

/* Without memory for packing, the body is sent as it is. */
static void pack(struct served *s, struct frame *f, struct peer_bytes *body)
{
    size_t size = body->size > SMALL_MAX ? packed_size(body->data, body->size) : 0;
    s->packed = size > 0 ? malloc(size) : NULL;
    if (s->packed != NULL) {
        packed_write(body->data, body->size, s->packed);
        f->packed_size = size;
        *body = (struct peer_bytes){s->packed, size};
    }
}

static void served_send(struct served *s, int code, struct peer_bytes head, struct peer_bytes body)
{
    struct link *l = s->link;
    if (!l || l->closing) {
        /* From the loop, because a reply's memory is never released inside peer_reply_owned. */
        s->task.run = served_free_task;
        loop_post(s->server->loop, &s->task);
        return;
    }
    struct frame frame = {.type = (uint8_t)s->req.type,
                          .reply = true,
                          .zstd = s->req.reply_is_zstd && body.size > 0,
                          .code = code,
                          .call = s->number,
                          .head_size = head.size,
                          .body_size = body.size};
    if (l->packs && !frame.zstd) {
        pack(s, &frame, &body);
    }
    size_t header_size = frame_encode(&frame, s->header);
    struct conn_write *w = &s->write; /* all zeros until now */
    w->cb = reply_written_cb;
    w->fd = -1;
    add_iov(w, s->header, header_size);
    add_iov(w, head.data, head.size);
    add_iov(w, body.data, body.size);
    l->bytes_handed += header_size + head.size + body.size;
    metric_add(METRIC_peer_bytes_out_total, (int64_t)(header_size + head.size + body.size));
    conn_write(l->conn, w);
}

/* Returns NULL for size 0; sets *failed when out of memory. */
static uint8_t *copy_of(struct peer_bytes in, bool *failed)
{
    if (in.size == 0) {
        return NULL;
    }
    uint8_t *copy = malloc(in.size);
    if (!copy) {
        *failed = true;
        return NULL;
    }
    memcpy(copy, in.data, in.size);
    return copy;
}

static void *served_reply_memory(struct peer_request *req, size_t size)
{
    struct served *s = container_of(req, struct served, req);
    payload_put(&s->server->memory, s->body_copy, s->body_copy_size);
    s->body_copy = payload_get(&s->server->memory, size);
    s->body_copy_size = size;
    return s->body_copy;
}

static void served_reply(struct peer_request *req, int code, struct peer_bytes head,
                         struct peer_bytes body)
{
    struct served *s = container_of(req, struct served, req);
    bool failed = false;
    s->head_copy = copy_of(head, &failed);
    if (body.size > 0 && body.data != s->body_copy) {
        if (served_reply_memory(req, body.size) != NULL) {
            memcpy(s->body_copy, body.data, body.size);
        } else {
            failed = true;
        }
    }
    drop_request_memory(s);
    if (failed) {
        served_send(s, TSR_ENOMEM, (struct peer_bytes){NULL, 0}, (struct peer_bytes){NULL, 0});
        return;
    }
    served_send(s, code, (struct peer_bytes){s->head_copy, head.size},
                (struct peer_bytes){s->body_copy, body.size});
}

static void served_reply_owned(struct peer_request *req, int code, struct peer_bytes head,
                               struct peer_bytes body, void (*release)(void *arg), void *arg)
{
    struct served *s = container_of(req, struct served, req);
    bool failed = false;
    s->release = release;
    s->release_arg = arg;
    s->head_copy = copy_of(head, &failed);
    drop_request_memory(s);
    if (failed) {
        served_send(s, TSR_ENOMEM, (struct peer_bytes){NULL, 0}, (struct peer_bytes){NULL, 0});
        return;
    }
    served_send(s, code, (struct peer_bytes){s->head_copy, head.size}, body);
}

/* --- requests ------------------------------------------------------------------------------- */

static size_t cost_of(const struct link *l)
{
    const struct frame *f = &l->stream.frame;
    size_t cost = f->head_size + f->body_size;
    if (f->zstd && f->type == PEER_CHUNK_PUT && !peer_is_cache(l->host_id)) {
        return f->head_size + frame_memory_cost(f->body_size) + CHUNK_BYTES_MAX; /* to unpack it */
    }
    bool fetches = f->type == PEER_CHUNK_GET || f->type == PEER_MANIFEST_GET;
    return fetches && !peer_is_cache(l->host_id) ? cost + PEER_BODY_MAX : cost;
}

static bool acceptable(const struct link *l)
{
    const struct frame *f = &l->stream.frame;
    size_t cache_max = f->type == PEER_CACHE_REPORT ? PEER_HEAD_MAX : SMALL_MAX;
    return !f->reply && (!peer_is_cache(l->host_id) || f->head_size + f->body_size <= cache_max);
}

/* Whether the next request must wait for the connection's own ones. */
static bool link_full(const struct link *l)
{
    if (!peer_is_cache(l->host_id)) {
        return l->inflight >= INFLIGHT_MAX;
    }
    size_t cost = cost_of(l);
    list_each(node, &l->requests)
    {
        cost += container_of(node, struct served, node)->cost;
    }
    return l->inflight >= CACHE_INFLIGHT_MAX || cost > PEER_HEAD_MAX;
}

static bool has_memory(const struct peer_server *server, size_t cost)
{
    size_t held = server->held + cost;
    return (held <= server->bound || held <= RUNS_BYTES) &&
           atomic_load(&all_held) + cost <= atomic_load(&all_bounds);
}

static bool admissible(const struct link *l)
{
    size_t cost = cost_of(l);
    if (link_full(l)) {
        return false;
    }
    return l->inflight == 0 || cost <= SMALL_MAX || has_memory(l->server, cost);
}

static bool request_begin(struct link *l)
{
    const struct frame *f = &l->stream.frame;
    struct served *s = calloc(1, sizeof(*s));
    if (!s) {
        return false;
    }
    s->server = l->server;
    s->link = l;
    s->number = f->call;
    s->cost = cost_of(l);
    s->req = (struct peer_request){
        .from_host = l->host_id,
        .type = f->type,
        .head.size = f->head_size,
        .body.size = f->body_size,
        .is_zstd = f->zstd && f->body_size > 0,
        .takes_zstd = f->zstd && f->body_size == 0,
        .caller_hashes = f->caller_hashes,
        .loop = l->server->loop,
        .reply = served_reply,
        .reply_owned = served_reply_owned,
        .reply_memory = served_reply_memory,
    };
    s->req.head.data = s->head = payload_get(&s->server->memory, f->head_size);
    s->req.body.data = s->body = payload_get_body(&s->server->memory, &s->req);
    if (!s->head || !s->body) {
        drop_request_memory(s);
        free(s);
        return false;
    }
    list_push(&l->requests, &s->node);
    l->inflight++;
    l->server->served++;
    l->server->held += s->cost;
    atomic_fetch_add(&all_held, s->cost);
    l->incoming = s;
    frame_stream_place(&l->stream, s->head, s->body);
    return true;
}

static void answer_hello(struct link *l, struct served *s)
{
    l->packs = true;
    served_reply(&s->req, 0, (struct peer_bytes){HELLO_REPLY, HELLO_SIZE},
                 (struct peer_bytes){NULL, 0});
}

static bool open_to_caches(enum peer_call_type type)
{
    return type == PEER_PING || type == PEER_GRANT || type == PEER_SOURCES ||
           type == PEER_CACHE_REPORT || type == PEER_RENEW || type == PEER_CACHE_CHUNK;
}

static void request_end(struct link *l)
{
    struct served *s = l->incoming;
    const struct peer_service *service = l->server->service;
    l->incoming = NULL;
    if (s->req.type == PEER_HELLO) {
        answer_hello(l, s);
        return;
    }
    s->req.more = l->stream.frame.more && admissible(l); /* the next one is of the same size */
    peer_handler_fn fn = service->handlers[s->req.type].fn;
    bool allowed = !peer_is_cache(l->host_id) || open_to_caches(s->req.type);
    if (fn && allowed) {
        fn(service->handlers[s->req.type].arg, &s->req);
    } else {
        served_reply(&s->req, allowed ? TSR_ENOTSUP : TSR_EFORBIDDEN, (struct peer_bytes){NULL, 0},
                     (struct peer_bytes){NULL, 0});
    }
}

static void link_pause(struct link *l, const uint8_t *data, size_t size)
{
    tsr_assert(!l->paused);
    if (size > 0) {
        l->stash = malloc(size);
        if (!l->stash) {
            link_close(l);
            return;
        }
        memcpy(l->stash, data, size);
        l->stash_size = size;
    }
    l->paused = true;
    list_push(&l->server->paused, &l->paused_node);
    conn_read_stop(l->conn);
}

/* A handler may answer, close the server, or end other connections, so check `closing` each
 * time. */
static void link_feed(struct link *l, const uint8_t *data, size_t size)
{
    while (!l->closing) {
        int event = 0;
        if (l->stream.state != FRAME_UNPLACED) {
            event = frame_stream_feed(&l->stream, &data, &size);
        }
        if (event == FRAME_COMPLETE) {
            request_end(l);
            continue;
        }
        if (event < 0 || (l->stream.state == FRAME_UNPLACED && !acceptable(l))) {
            link_drop(l, METRIC_peer_bad_frames_total);
            return;
        }
        if (l->stream.state != FRAME_UNPLACED) {
            return; /* FRAME_MORE */
        }
        if (!admissible(l)) {
            link_pause(l, data, size);
            return;
        }
        if (!request_begin(l)) {
            link_close(l); /* out of memory */
            return;
        }
    }
}

static void link_read_cb(struct conn *conn, void *arg, int status, const void *data, size_t size)
{
    struct link *l = arg;
    (void)conn;
    if (status != 0) {
        link_close(l);
        return;
    }
    l->bytes_in += size;
    metric_add(METRIC_peer_bytes_in_total, (int64_t)size);
    link_feed(l, data, size);
}

static void link_resume(struct link *l)
{
    uint8_t *stash = l->stash;
    size_t size = l->stash_size;
    l->paused = false;
    list_remove(&l->paused_node);
    l->stash = NULL;
    l->stash_size = 0;
    link_feed(l, stash, size);
    free(stash);
    if (!l->closing && !l->paused) {
        conn_read_start(l->conn, link_read_cb, l);
    }
}

/* Memory has become free. Serves the queue in order, so that a connection that waits for memory is
 * not overtaken by the next one. */
static void resume_task(struct task *task)
{
    struct peer_server *server = container_of(task, struct peer_server, resume_task);
    bool memory_short = false;
    server->resume_posted = false; /* memory that becomes free meanwhile posts this again */
    struct list line;
    list_init(&line);
    list_splice(&line, &server->paused);
    struct list *node;
    while ((node = list_pop(&line))) {
        struct link *l = container_of(node, struct link, paused_node);
        bool costs = l->inflight > 0 && cost_of(l) > SMALL_MAX;
        if (!admissible(l) || (costs && memory_short)) {
            memory_short = memory_short || (costs && !link_full(l));
            list_push(&server->paused, &l->paused_node);
            continue;
        }
        link_resume(l);
    }
    server_check_closed(server);
}

/* --- connections ---------------------------------------------------------------------------- */

static void stall_timer_cb(struct timer *timer)
{
    struct link *l = container_of(timer, struct link, stall_timer);
    bool expects = conn_pending(l->conn) > 0 || (frame_stream_inside(&l->stream) && !l->paused);
    uint64_t mark = l->bytes_in + l->bytes_handed - conn_unacknowledged(l->conn);
    l->stall_ticks = expects && mark == l->stall_mark ? l->stall_ticks + 1 : 0;
    l->stall_mark = mark;
    if (l->stall_ticks >= STALL_TICKS) {
        link_drop(l, METRIC_peer_stalled_total);
        return;
    }
    timer_start(&l->stall_timer, STALL_EVERY_MS);
}

/* The oldest connection goes, because it may be left from before the cache lost power. */
static void limit_links(struct peer_server *server, uint64_t cache)
{
    struct link *oldest = NULL;
    unsigned count = 0;
    list_each(node, &server->conns)
    {
        struct link *l = container_of(node, struct link, node);
        if (l->host_id == cache && !l->closing && count++ == 0) {
            oldest = l;
        }
    }
    if (count >= CACHE_LINKS_MAX) {
        link_close(oldest);
    }
}

static void accept_cb(struct listener *listener, void *arg, struct conn *conn)
{
    struct peer_server *server = arg;
    uint64_t host_id = 0;
    (void)listener;
    bool known = peer_cert_parse_any(conn_peer_name(conn), server->cluster_id, &host_id);
    struct link *l = known && !server->closing ? calloc(1, sizeof(*l)) : NULL;
    if (!l) {
        if (!known) {
            metric_add(METRIC_peer_bad_names_total, 1);
        }
        conn_close(conn, NULL, NULL);
        return;
    }
    if (peer_is_cache(host_id)) {
        limit_links(server, host_id);
    }
    l->server = server;
    l->conn = conn;
    l->host_id = host_id;
    if (peer_is_cache(host_id)) { /* a giver counts its open replies to know when it is busy */
        conn_limit_unsent(conn, UNSENT_MAX);
    }
    list_init(&l->paused_node);
    list_init(&l->requests);
    list_push(&server->conns, &l->node);
    frame_stream_init(&l->stream);
    timer_init(&l->stall_timer, server->loop, stall_timer_cb);
    timer_start(&l->stall_timer, STALL_EVERY_MS);
    conn_read_start(conn, link_read_cb, l);
}

int peer_server_new(struct loop *loop, struct tls *tls, const char *cluster_id, const char *address,
                    const struct peer_service *service, size_t buffer_bytes,
                    struct peer_server **out, struct err *err)
{
    struct peer_server *server = calloc(1, sizeof(*server));
    char *id = strdup(cluster_id);
    if (!server || !id || payload_memory_init(&server->memory) != 0) {
        free(server);
        free(id);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    server->loop = loop;
    server->cluster_id = id;
    server->service = service;
    server->bound = buffer_bytes;
    server->resume_task.run = resume_task;
    server->close_task.run = server_close_task;
    list_init(&server->conns);
    list_init(&server->paused);
    int rv = listener_open(loop, address, tls, accept_cb, server, &server->listener, err);
    if (rv != 0) {
        payload_memory_close(&server->memory);
        free(id);
        free(server);
        return rv;
    }
    atomic_fetch_add(&all_bounds, server->bound);
    *out = server;
    return 0;
}

unsigned peer_server_port(const struct peer_server *server)
{
    return listener_port(server->listener);
}

void peer_server_set_tls(struct peer_server *server, struct tls *tls)
{
    listener_set_tls(server->listener, tls);
}

void peer_server_shrink(struct peer_server *server)
{
    payload_shrink(&server->memory);
}

void peer_server_close(struct peer_server *server, void (*cb)(void *arg), void *arg)
{
    tsr_assert(!server->closing);
    server->closing = true;
    server->close_cb = cb;
    server->close_arg = arg;
    listener_close(server->listener);
    list_each(node, &server->conns)
    {
        link_close(container_of(node, struct link, node));
    }
    server_check_closed(server);
}
