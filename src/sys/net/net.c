/* Connections: reading, writing, ending.
 *
 * A poll handle waits for exactly what is needed (conn_update), and conn_poll_cb moves bytes. A
 * write is tried at once if nothing waits before it. Results are reported in the loop's next turn
 * (conn_kick), and never inside a call.
 *
 * The reader learns of an end once, and queued writes fail with the same code. A write that fails
 * on a plain socket does not stop reading, because an answer may have arrived before the connection
 * broke.
 *
 * Reading and writing take at most NET_*_TURN_BYTES in each turn. Bytes that OpenSSL holds do not
 * wake poll, so an unfinished TLS read continues with a kick.
 *
 * Closing closes the handles. After the last of them has called back, remaining writes get
 * TSR_ECANCELED, then the close callback runs, and then the memory is freed. */
#include "sys/net/conn.h"
#include "sys/net/names.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void queue_push(struct conn_queue *q, struct conn_write *req)
{
    req->next = NULL;
    if (q->tail != NULL) {
        q->tail->next = req;
    } else {
        q->head = req;
    }
    q->tail = req;
}

static struct conn_write *queue_pop(struct conn_queue *q)
{
    struct conn_write *req = q->head;
    if (req != NULL) {
        q->head = req->next;
        if (q->head == NULL) {
            q->tail = NULL;
        }
        req->next = NULL;
    }
    return req;
}

/* --- life ----------------------------------------------------------------------------------- */

static void conn_finish(struct conn *c)
{
    struct conn_write *req;
    while ((req = queue_pop(&c->done)) != NULL) {
        req->cb(req, req->status);
    }
    while ((req = queue_pop(&c->queue)) != NULL) {
        req->status = TSR_ECANCELED;
        req->cb(req, TSR_ECANCELED);
    }
    if (c->close_cb != NULL) {
        c->close_cb(c, c->close_arg);
    }
    free(c->server_name);
    free(c);
}

void conn_handle_gone(struct conn *c)
{
    tsr_assert(c->handles > 0);
    c->handles--;
    if (c->handles == 0) {
        conn_finish(c);
    }
}

static void idle_closed_cb(uv_handle_t *handle)
{
    conn_handle_gone(handle->data);
}

static void poll_closed_cb(uv_handle_t *handle)
{
    struct conn_poll *p = handle->data;
    struct conn *c = p->conn;
    moving_closes(&p->moving);
    close(p->fd);
    free(p);
    conn_handle_gone(c);
}

int conn_attach(struct conn *c, int fd)
{
    tsr_assert(c->poll == NULL);
    struct conn_poll *p = calloc(1, sizeof *p);
    if (p == NULL || uv_poll_init(c->uv, &p->uv, fd) != 0) {
        free(p);
        close(fd);
        return TSR_ENOMEM;
    }
    p->uv.data = p;
    p->conn = c;
    p->fd = fd;
    c->poll = p;
    c->events = 0;
    c->handles++;
    return 0;
}

void conn_detach(struct conn *c)
{
    if (c->poll != NULL) {
        uv_close((uv_handle_t *)&c->poll->uv, poll_closed_cb);
        c->poll = NULL;
        c->events = 0;
    }
}

static void conn_idle_cb(uv_idle_t *handle);

struct conn *conn_new(struct loop *loop)
{
    struct conn *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return NULL;
    }
    c->loop = loop;
    c->uv = uv_loop_native(loop);
    c->state = CONN_CONNECTING;
    list_init(&c->handshake_link);
    timer_init(&c->timer, loop, NULL);
    int status = uv_idle_init(c->uv, &c->idle);
    tsr_assert(status == 0);
    c->idle.data = c;
    c->handles = 1;
    return c;
}

void conn_close(struct conn *c, conn_close_cb cb, void *arg)
{
    tsr_assert(c->state != CONN_CLOSING);
    timer_stop(&c->timer);
    if (c->places != NULL) {
        c->places->taken--;
        c->places = NULL;
    }
    if (c->state == CONN_OPEN && c->queue.head == NULL && !c->shutdown_done) {
        conn_io_shutdown(c); /* so that the peer sees an orderly end */
    }
    c->state = CONN_CLOSING;
    c->reading = false;
    c->close_cb = cb;
    c->close_arg = arg;
    if (c->ssl != NULL) {
        SSL_free(c->ssl);
        c->ssl = NULL;
    }
    tls_unref(c->tls);
    c->tls = NULL;
    names_release(c->name);
    conn_detach(c);
    uv_close((uv_handle_t *)&c->idle, idle_closed_cb);
}

/* --- events --------------------------------------------------------------------------------- */

void conn_kick(struct conn *c)
{
    if (!c->kicked && c->state != CONN_CLOSING) {
        c->kicked = true;
        uv_idle_start(&c->idle, conn_idle_cb);
    }
}

static int wanted_events(const struct conn *c)
{
    int events = 0;
    switch (c->state) {
    case CONN_CONNECTING:
        return UV_WRITABLE;
    case CONN_HANDSHAKE:
        return c->handshake_wants_write ? UV_WRITABLE : UV_READABLE;
    case CONN_OPEN:
        if (c->reading && !c->ended) {
            events |= c->read_wants_write ? UV_WRITABLE : UV_READABLE;
        }
        if (c->queue.head != NULL) {
            events |= c->write_wants_read ? UV_READABLE : UV_WRITABLE;
        } else if (c->shutdown_wanted && !c->shutdown_done) {
            events |= UV_WRITABLE;
        }
        return events;
    default:
        return 0;
    }
}

/* Waits for what is needed now. */
void conn_update(struct conn *c)
{
    if (c->poll == NULL) {
        return;
    }
    int events = wanted_events(c);
    if (events == c->events) {
        return;
    }
    c->events = events;
    if (events == 0) {
        uv_poll_stop(&c->poll->uv);
    } else {
        int status = uv_poll_start(&c->poll->uv, events, conn_poll_cb);
        tsr_assert(status == 0);
    }
}

/* Nothing can be written any more, so all waiting writes have failed. */
static void write_failed(struct conn *c, int status)
{
    c->write_status = status;
    c->pending = 0;
    struct conn_write *req;
    while ((req = queue_pop(&c->queue)) != NULL) {
        req->status = status;
        queue_push(&c->done, req);
    }
}

static void read_ended(struct conn *c, int status)
{
    c->ended = true;
    if (status != TSR_EEOF && c->write_status == 0) {
        write_failed(c, status);
        conn_kick(c);
    }
    c->read_cb(c, c->read_arg, status, NULL, 0);
}

static bool may_read(const struct conn *c)
{
    return c->state == CONN_OPEN && c->reading && !c->ended;
}

static void read_some(struct conn *c)
{
    char data[NET_READ_BYTES];
    size_t turn = 0;
    while (may_read(c)) {
        if (turn >= NET_READ_TURN_BYTES) {
            c->read_again = true;
            conn_kick(c);
            return;
        }
        long n = conn_io_read(c, data, sizeof data);
        if (n == TSR_EAGAIN) {
            return;
        }
        if (n < 0) {
            read_ended(c, (int)n);
            return;
        }
        turn += (size_t)n;
        c->read_cb(c, c->read_arg, 0, data, (size_t)n);
        if (c->state == CONN_CLOSING) {
            return;
        }
        /* A short read has emptied the socket, and poll reports further data. */
        if (c->ssl != NULL ? c->drained : (size_t)n < sizeof data) {
            return;
        }
    }
}

static void shutdown_some(struct conn *c)
{
    if (c->shutdown_wanted && !c->shutdown_done && c->queue.head == NULL) {
        c->shutdown_done = c->write_status != 0 || conn_io_shutdown(c) != TSR_EAGAIN;
    }
}

static void write_queue(struct conn *c)
{
    size_t turn = 0;
    struct conn_write *req;
    while ((req = c->queue.head) != NULL) {
        bool taken = req->done == conn_write_size(req);
        if (!taken && turn >= NET_WRITE_TURN_BYTES) {
            return;
        }
        long n = taken ? conn_io_flush(c) : conn_io_write(c, req);
        if (n == TSR_EAGAIN) {
            return;
        }
        if (n < 0) {
            write_failed(c, (int)n);
            return;
        }
        req->done += (size_t)n;
        c->pending -= (size_t)n;
        turn += (size_t)n;
        if (taken) {
            queue_push(&c->done, queue_pop(&c->queue));
        }
    }
}

static void set_cork(struct conn *c, int on)
{
    (void)setsockopt(c->poll->fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

/* Records do not end where segments do. The cork keeps TCP from sending short ones in between. */
static void write_some(struct conn *c)
{
    bool cork = c->ssl != NULL && !c->is_unix && c->pending >= NET_CORK_BYTES;
    if (cork) {
        set_cork(c, 1);
    }
    write_queue(c);
    if (cork) {
        set_cork(c, 0);
    }
    shutdown_some(c);
}

/* Reports the writes that are done now. Those that end meanwhile wait for the next turn; otherwise
 * a fast reader would occupy the loop. */
static void deliver(struct conn *c)
{
    const struct conn_write *last = c->done.tail;
    while (c->state != CONN_CLOSING && c->done.head != NULL) {
        struct conn_write *req = queue_pop(&c->done);
        bool end = req == last;
        req->cb(req, req->status);
        if (end) {
            break;
        }
    }
    if (c->done.head != NULL) {
        conn_kick(c);
    }
}

static void connect_failed(struct conn *c)
{
    conn_connect_cb cb = c->connect_cb;
    c->connect_failed = false;
    c->connect_cb = NULL;
    if (cb != NULL) {
        cb(c, c->connect_arg, c->connect_status);
    }
}

static void conn_idle_cb(uv_idle_t *handle)
{
    struct conn *c = handle->data;
    uv_idle_stop(handle);
    c->kicked = false;
    if (c->connect_failed) {
        connect_failed(c);
    }
    if (c->state != CONN_CLOSING && c->done.head != NULL) {
        deliver(c);
    }
    if (c->state == CONN_OPEN && c->read_again) {
        c->read_again = false;
        read_some(c);
    }
    if (c->state == CONN_OPEN) {
        conn_update(c);
    }
}

static void open_ready(struct conn *c, int events)
{
    int write_on = c->write_wants_read ? UV_READABLE : UV_WRITABLE;
    int read_on = c->read_wants_write ? UV_WRITABLE : UV_READABLE;
    if ((events & write_on) != 0) {
        write_some(c);
        deliver(c);
    }
    if (c->state == CONN_OPEN && (events & read_on) != 0) {
        read_some(c);
    }
    if (c->state != CONN_OPEN) {
        return;
    }
    /* A TLS session that broke while writing has nothing more to read. */
    if (c->ssl_status != 0 && may_read(c)) {
        c->read_again = true;
        conn_kick(c);
    }
    conn_update(c);
}

void conn_poll_cb(uv_poll_t *handle, int status, int events)
{
    struct conn_poll *p = handle->data;
    struct conn *c = p->conn;
    if (c->poll != p) {
        return;
    }
    if (status != 0) {
        /* libuv found an error on the socket and stopped polling. The next read or write returns
         * the error. */
        events = UV_READABLE | UV_WRITABLE;
        c->events = 0;
    }
    switch (c->state) {
    case CONN_CONNECTING:
        conn_connect_ready(c);
        break;
    case CONN_HANDSHAKE:
        conn_handshake_step(c);
        break;
    case CONN_OPEN:
        open_ready(c, events);
        break;
    default:
        break;
    }
}

void conn_set_open(struct conn *c)
{
    timer_stop(&c->timer);
    c->state = CONN_OPEN;
    conn_set_addresses(c);
    if (c->ssl != NULL && !tls_peer_name(c->ssl, c->peer_name)) {
        c->peer_name[0] = 0;
    }
}

/* --- calls ---------------------------------------------------------------------------------- */

void conn_read_start(struct conn *c, conn_read_cb cb, void *arg)
{
    c->read_cb = cb;
    c->read_arg = arg;
    if (c->reading || c->state == CONN_CLOSING) {
        return;
    }
    c->reading = true;
    if (c->state == CONN_OPEN) {
        if (c->ssl != NULL) {
            c->read_again = true; /* OpenSSL may hold bytes already */
            conn_kick(c);
        }
        conn_update(c);
    }
}

void conn_read_stop(struct conn *c)
{
    c->reading = false;
    if (c->ssl != NULL) {
        tls_socket_pause(c->ssl);
    }
    if (c->state == CONN_OPEN) {
        conn_update(c);
    }
}

void conn_write(struct conn *c, struct conn_write *req)
{
    req->done = 0;
    req->status = 0;
    bool first = c->queue.head == NULL;
    bool refused = c->write_status != 0 || c->shutdown_wanted || c->state == CONN_FAILED;
    if (refused && c->state != CONN_CLOSING) {
        req->status = c->write_status != 0 ? c->write_status : TSR_EIO;
        queue_push(&c->done, req);
        conn_kick(c);
        return;
    }
    c->pending += conn_write_size(req);
    queue_push(&c->queue, req);
    if (c->state != CONN_OPEN) {
        return; /* sent once open, or canceled by the close under way */
    }
    if (first) {
        write_some(c);
    }
    if (c->done.head != NULL) {
        conn_kick(c);
    }
    conn_update(c);
}

size_t conn_pending(const struct conn *c)
{
    bool has_records = c->ssl != NULL && c->write_status == 0;
    return c->pending + (has_records ? tls_socket_unsent(c->ssl) : 0);
}

void conn_shutdown(struct conn *c)
{
    c->shutdown_wanted = true;
    if (c->state == CONN_OPEN) {
        shutdown_some(c);
        conn_update(c);
    }
}

bool conn_is_tls(const struct conn *c)
{
    return c->is_tls;
}

const char *conn_peer_address(const struct conn *c)
{
    return c->peer_address;
}

const char *conn_local_address(const struct conn *c)
{
    return c->local_address;
}

const char *conn_peer_name(const struct conn *c)
{
    return c->peer_name[0] != 0 ? c->peer_name : NULL;
}

int conn_peer_cred(const struct conn *c, unsigned *uid_out, unsigned *gid_out)
{
    struct ucred cred;
    socklen_t size = sizeof cred;
    if (!c->is_unix || c->poll == NULL ||
        getsockopt(c->poll->fd, SOL_SOCKET, SO_PEERCRED, &cred, &size) != 0) {
        return TSR_ENOTSUP;
    }
    *uid_out = cred.uid;
    *gid_out = cred.gid;
    return 0;
}

int conn_peer_fingerprints(const struct conn *c, uint8_t leaf_out[32], uint8_t root_out[32])
{
    if (c->ssl == NULL) {
        return TSR_ENOTSUP;
    }
    return tls_chain_check(SSL_get0_peer_certificate(c->ssl), SSL_get_peer_cert_chain(c->ssl),
                           leaf_out, root_out);
}
