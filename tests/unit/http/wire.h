/* The HTTP server without sockets: connections are played here, on a virtual clock. A test is the
 * client of a connection, and the handler: it gets each request in `wire.req` and answers when it
 * likes. Included by one test program each. */
#ifndef TEST_HTTP_WIRE_H
#define TEST_HTTP_WIRE_H

#include "heap.h"
#include "sim_loop.h"
#include "test.h"

#include <stdlib.h>
#include <unistd.h>

#include "tessera/base/buf.h"
#include "tessera/base/str.h"
#include "tessera/http.h"
#include "tessera/sys/net.h"

enum { READ_MOST = 64 << 10, KEPT = 400, LISTENERS = 4, CLIENTS = 8, ENOUGH = 1 << 30 };

struct listener {
    char address[64];
    struct tls *tls;
    struct conn_places *places;
    const char *plain_answer;
    conn_accept_cb cb;
    void *arg;
    bool open;
};

/* One connection, seen from both sides. */
struct conn {
    bool tls;
    /* what the client sends */
    struct buf input;
    bool fin, fin_told, reading;
    conn_read_cb read_cb;
    void *read_arg;
    /* what it gets */
    struct buf got;
    size_t window; /* bytes that the client still takes */
    bool ended;    /* the server sends nothing more */
    bool shut;
    struct conn_write *first;
    int shorten_status;
    /* the end */
    bool closed, gone;
    conn_close_cb close_cb;
    void *close_arg;
    struct task task;
    bool posted;
};

static struct {
    struct sim *sim;
    struct loop *loop;
    struct http_server *server;
    struct listener listeners[LISTENERS];
    struct conn clients[CLIENTS];
    size_t listener_count, client_count;
    int listen_status;
    struct http_req *req; /* the last one that began */
    unsigned requests, aborts;
    void (*on_request)(struct http_req *req); /* NULL: the test answers later */
    bool closed;
} wire;

/* --- connections ------------------------------------------------------------------------------ */

static void conn_soon(struct conn *c)
{
    if (!c->posted) {
        c->posted = true;
        loop_post(wire.loop, &c->task);
    }
}

static size_t write_size(const struct conn_write *w)
{
    size_t size = w->iov_count == 0 ? w->size : 0;
    for (unsigned i = 0; i < w->iov_count; i++) {
        size += w->iov[i].iov_len;
    }
    return size;
}

/* Copies @size bytes from @from on of what is written. */
static void write_copy(const struct conn_write *w, size_t from, size_t size, char *to)
{
    if (w->iov_count == 0) {
        check_int(pread(w->fd, to, size, w->offset + (off_t)from), size);
        return;
    }
    for (unsigned i = 0; i < w->iov_count && size > 0; i++) {
        size_t skip = from < w->iov[i].iov_len ? from : w->iov[i].iov_len;
        size_t n = w->iov[i].iov_len - skip < size ? w->iov[i].iov_len - skip : size;
        if (n > 0) {
            memcpy(to, (char *)w->iov[i].iov_base + skip, n);
        }
        from -= skip;
        to += n;
        size -= n;
    }
}

static void conn_send(struct conn *c)
{
    while (c->first != NULL && !c->closed) {
        struct conn_write *w = c->first;
        size_t left = write_size(w) - w->done;
        size_t n = left < c->window ? left : c->window;
        check_ok(buf_reserve(&c->got, n + 1));
        write_copy(w, w->done, n, c->got.data + c->got.size);
        c->got.size += n;
        c->got.data[c->got.size] = 0;
        c->window -= n;
        w->done += n;
        if (n < left) {
            return;
        }
        c->first = w->next;
        w->cb(w, 0);
    }
    c->ended = c->ended || (c->shut && c->first == NULL);
}

static void conn_receive(struct conn *c)
{
    while (c->reading && !c->closed && c->input.size > 0) {
        size_t n = c->input.size < READ_MOST ? c->input.size : READ_MOST;
        char *data = malloc(n);
        memcpy(data, c->input.data, n);
        buf_consume(&c->input, n);
        c->read_cb(c, c->read_arg, 0, data, n);
        free(data);
    }
    if (c->reading && !c->closed && c->fin && !c->fin_told) {
        c->fin_told = true;
        c->read_cb(c, c->read_arg, TSR_EEOF, NULL, 0);
    }
}

static void conn_run(struct task *task)
{
    struct conn *c = container_of(task, struct conn, task);
    c->posted = false;
    conn_send(c);
    conn_receive(c);
    if (c->closed && !c->gone) {
        while (c->first != NULL) {
            struct conn_write *w = c->first;
            c->first = w->next;
            w->cb(w, TSR_ECANCELED);
        }
        c->gone = c->ended = true;
        if (c->close_cb != NULL) {
            c->close_cb(c, c->close_arg);
        }
    }
}

void conn_read_start(struct conn *c, conn_read_cb cb, void *arg)
{
    c->read_cb = cb;
    c->read_arg = arg;
    c->reading = true;
    conn_soon(c);
}

void conn_read_stop(struct conn *c)
{
    c->reading = false;
}

void conn_write(struct conn *c, struct conn_write *w)
{
    struct conn_write **end = &c->first;
    check(!c->closed && !c->shut);
    while (*end != NULL) {
        check(*end != w);
        end = &(*end)->next;
    }
    w->next = NULL;
    w->done = 0;
    *end = w;
    conn_soon(c);
}

int conn_write_shorten(struct conn *c, struct conn_write *w, void **copy_out, size_t *cut_out)
{
    size_t left = write_size(w) - w->done;
    size_t kept = left < KEPT ? left : KEPT;
    *copy_out = NULL;
    *cut_out = 0;
    if (c->shorten_status != 0) {
        return c->shorten_status;
    }
    char *copy = malloc(KEPT);
    write_copy(w, w->done, kept, copy);
    w->iov[0] = (struct iovec){NULL, w->done};
    w->iov[1] = (struct iovec){copy, kept};
    w->iov_count = 2;
    *copy_out = copy;
    *cut_out = left - kept;
    return 0;
}

size_t conn_pending(const struct conn *c)
{
    size_t size = 0;
    for (const struct conn_write *w = c->first; w != NULL; w = w->next) {
        size += write_size(w) - w->done;
    }
    return size;
}

/* No address moves here. */
void conn_set_busy(struct conn *c, bool busy)
{
    (void)c, (void)busy;
}

bool conn_is_leaving(const struct conn *c)
{
    (void)c;
    return false;
}

void conn_shutdown(struct conn *c)
{
    c->shut = true;
    conn_soon(c);
}

void conn_close(struct conn *c, conn_close_cb cb, void *arg)
{
    check(!c->closed);
    c->closed = true;
    c->close_cb = cb;
    c->close_arg = arg;
    conn_soon(c);
}

bool conn_is_tls(const struct conn *c)
{
    return c->tls;
}

const char *conn_peer_address(const struct conn *c)
{
    (void)c;
    return "192.0.2.7:1234";
}

const char *conn_local_address(const struct conn *c)
{
    (void)c;
    return "192.0.2.1:9292";
}

/* --- listeners -------------------------------------------------------------------------------- */

int listener_open(struct loop *loop, const char *address, struct tls *tls, conn_accept_cb cb,
                  void *arg, struct listener **listener_out, struct err *err)
{
    if (wire.listen_status != 0) {
        return err_set(err, wire.listen_status, "no");
    }
    check(loop == wire.loop && wire.listener_count < LISTENERS);
    struct listener *l = &wire.listeners[wire.listener_count++];
    *l = (struct listener){.tls = tls, .cb = cb, .arg = arg, .open = true};
    str_copy(l->address, sizeof(l->address), address);
    *listener_out = l;
    return 0;
}

void listener_set_places(struct listener *l, struct conn_places *places)
{
    l->places = places;
}

void listener_set_plain_answer(struct listener *l, const char *answer)
{
    l->plain_answer = answer;
}

void listener_on_failed_handshake(struct listener *l, listener_failure_cb cb)
{
    (void)l, (void)cb;
}

unsigned listener_port(const struct listener *l)
{
    return 9292 + (unsigned)(l - wire.listeners);
}

void listener_set_tls(struct listener *l, struct tls *tls)
{
    l->tls = tls;
}

void listener_close(struct listener *l)
{
    check(l->open);
    l->open = false;
}

/* --- the client ------------------------------------------------------------------------------- */

static inline void wait_ms(uint64_t ms)
{
    sim_run_for(wire.sim, ms);
}

static inline struct conn *client_open(void)
{
    struct listener *l = &wire.listeners[0];
    check(wire.client_count < CLIENTS);
    struct conn *c = &wire.clients[wire.client_count++];
    *c = (struct conn){.window = ENOUGH, .task.run = conn_run};
    l->cb(l, l->arg, c);
    wait_ms(1);
    return c;
}

static inline void client_sends(struct conn *c, const void *data, size_t size)
{
    check_ok(buf_append(&c->input, data, size));
    conn_soon(c);
    wait_ms(1);
}

static inline void client_says(struct conn *c, const char *text)
{
    client_sends(c, text, strlen(text));
}

/* The client sends nothing more, but still reads. */
static inline void client_ends(struct conn *c)
{
    c->fin = true;
    conn_soon(c);
    wait_ms(1);
}

/* From now on the client takes that many bytes. */
static inline void client_takes(struct conn *c, size_t size)
{
    c->window = size;
    conn_soon(c);
    wait_ms(1);
}

static inline const char *got(const struct conn *c)
{
    return c->got.data != NULL ? c->got.data : "";
}

/* Forgets what the client got until now. */
static inline void client_forgets(struct conn *c)
{
    buf_free(&c->got);
}

/* --- the host --------------------------------------------------------------------------------- */

static inline void request_aborted(struct http_req *req)
{
    (void)req;
    wire.aborts++;
}

static void request_came(void *arg, struct http_req *req)
{
    check(arg == &wire);
    wire.req = req;
    wire.requests++;
    http_on_abort(req, request_aborted);
    if (wire.on_request != NULL) {
        wire.on_request(req);
    }
}

static inline void reply(int status, const char *text)
{
    http_reply(wire.req, status, "text/plain", text, strlen(text));
    wait_ms(1);
}

static inline void server_open(const struct http_options *options)
{
    struct err err = {0};
    unsigned port = 0;
    (void)heap_ok(); /* spoils what is freed, so that a late use shows */
    memset(&wire, 0, sizeof(wire));
    wire.sim = sim_new(1);
    wire.loop = sim_loop_new(wire.sim, 1);
    check_ok(http_server_new(wire.loop, options, request_came, &wire, &wire.server));
    check_ok(http_server_listen(wire.server, "192.0.2.1:0", NULL, &port, &err));
    check_int(port, 9292);
}

static inline void server_closed(void *arg)
{
    check(arg == &wire && !wire.closed);
    wire.closed = true;
}

static inline int wire_setup(void **state)
{
    (void)state;
    server_open(NULL);
    return 0;
}

static inline int wire_teardown(void **state)
{
    (void)state;
    if (!wire.closed) {
        http_server_close(wire.server, 0, server_closed, &wire);
        wait_ms(10);
        check(wire.closed);
    }
    for (size_t i = 0; i < wire.client_count; i++) {
        check(wire.clients[i].gone);
        buf_free(&wire.clients[i].input);
        buf_free(&wire.clients[i].got);
    }
    sim_free(wire.sim);
    return 0;
}

#define wire_test(f) cmocka_unit_test_setup_teardown(f, wire_setup, wire_teardown)

#endif
