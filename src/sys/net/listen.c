/* Listening: accepts connections and runs their TLS handshake. net/bind.c makes the socket.
 *
 * When the socket is readable, a few connections are accepted in each turn. After the handshake
 * (with TLS) the accept callback runs. The kernel spreads connections over loops that listen on one
 * address (SO_REUSEPORT).
 *
 * A handshake that fails, or waits NET_HANDSHAKE_MS for the client, is closed, and the owner never
 * sees it. When there are too many, net/handshake.c decides which one ends. Without free file
 * descriptors, accepting pauses for ACCEPT_PAUSE_MS, and the log has one line for each pause.
 * Closing the listener closes connections in their handshake; accepted ones belong to their
 * owner. */
#include "sys/net/conn.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/log.h"
#include "tessera/sys/arrivals.h"

enum {
    ACCEPT_TURN_MAX = 16,
    ACCEPT_PAUSE_MS = 100,
    HANDSHAKES_MAX = 1024, /* at a time, for each listener */
    PLAIN_READS_MAX = 16,
    HANDSHAKE_EXTENSIONS_MAX = 5,
};

struct listener {
    uv_poll_t poll;
    struct loop *loop;
    bool closing;
    struct tls *tls;
    conn_accept_cb cb;
    void *arg;
    struct timer pause;
    bool pause_logged;
    struct handshakes handshakes;
    struct moving_listener moving;
    struct conn_places *places; /* NULL: no limit except HANDSHAKES_MAX */
    const char *plain_answer;
    listener_failure_cb failed;
    struct net_bound bound;
};

/* --- accepting ------------------------------------------------------------------------------ */

static void accept_ready(uv_poll_t *handle, int status, int events);

static void accept_resume(struct timer *timer)
{
    struct listener *l = container_of(timer, struct listener, pause);
    uv_poll_start(&l->poll, UV_READABLE, accept_ready);
}

static void accept_pause(struct listener *l, int errnum)
{
    if (!l->pause_logged) {
        l->pause_logged = true;
        log_warn("net", "not accepting connections for a moment port=%u: %s", l->bound.port,
                 strerror(errnum));
    }
    uv_poll_stop(&l->poll);
    timer_start(&l->pause, ACCEPT_PAUSE_MS);
}

/* Sends only what the socket takes at once. The request is read first, because closing with unread
 * bytes would reset the connection, and the client might never see the answer. */
static void answer_plain(const struct listener *l, const struct conn *c)
{
    char request[4096];
    int fd = c->poll->fd;
    for (int i = 0; i < PLAIN_READS_MAX && recv(fd, request, sizeof request, 0) > 0; i++) {
    }
    (void)send(fd, l->plain_answer, strlen(l->plain_answer), MSG_NOSIGNAL);
}

static void tell_failure(const struct listener *l, const struct conn *c, int status)
{
    char cause[ERR_MSG_SIZE];
    if (l->failed != NULL && conn_io_handshake_failure(c, status, cause)) {
        l->failed(l->arg, c->peer_address, cause);
    }
}

void listener_handshake_done(struct conn *c, int status)
{
    struct listener *l = c->listener;
    c->listener = NULL;
    handshakes_remove(&l->handshakes, c);
    if (status != 0) {
        log_write(status == TSR_EUNAUTHORIZED ? LOG_INFO : LOG_DEBUG, "net",
                  "handshake failed peer=%s: %s", c->peer_address,
                  status == TSR_EUNAUTHORIZED ? "certificate not trusted" : err_text(status));
        tell_failure(l, c, status);
        if (status == TSR_ENOTSUP && l->plain_answer != NULL) {
            answer_plain(l, c);
        }
        conn_close(c, NULL, NULL);
        return;
    }
    conn_set_open(c);
    l->cb(l, l->arg, c);
}

/* In a crowd, or after a stall, a handshake has mostly waited for this host. So the client's time
 * counts from our last answer, and not at all while its message is unread. */
static uint64_t handshake_time_left_ms(const struct conn *c)
{
    int fd = c->poll->fd;
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    char unread;
    if (recv(fd, &unread, 1, MSG_PEEK | MSG_DONTWAIT) > 0) {
        return NET_HANDSHAKE_MS;
    }
    bool answered = !SSL_in_before(c->ssl) &&
                    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
                    info.tcpi_retransmits == 0 && info.tcpi_last_data_sent < NET_HANDSHAKE_MS;
    return answered ? NET_HANDSHAKE_MS - info.tcpi_last_data_sent : 0;
}

static void handshake_timer_cb(struct timer *timer)
{
    struct conn *c = container_of(timer, struct conn, timer);
    uint64_t left_ms = handshake_time_left_ms(c);
    if (left_ms > 0 && c->handshake_extensions++ < HANDSHAKE_EXTENSIONS_MAX) {
        timer_start(timer, left_ms);
    } else {
        listener_handshake_done(c, TSR_ETIMEOUT);
    }
}

static void handshake_begin(struct listener *l, struct conn *c)
{
    if (conn_handshake_start(c, l->tls) != 0) {
        conn_close(c, NULL, NULL);
        return;
    }
    tls_ref(l->tls);
    c->tls = l->tls;
    c->listener = l;
    conn_set_addresses(c);
    handshakes_add(&l->handshakes, c);
    timer_init(&c->timer, l->loop, handshake_timer_cb);
    timer_start(&c->timer, NET_HANDSHAKE_MS);
    conn_update(c); /* the client speaks first */
}

/* Handshakes may take half of all places, and keep an eighth when the others are needed. */
static bool make_room(struct listener *l)
{
    size_t most = HANDSHAKES_MAX;
    if (l->places != NULL && l->places->max / 2 < most) {
        most = l->places->max / 2 + 1;
    }
    bool full = l->places != NULL && l->places->taken >= l->places->max;
    bool crowded = l->tls != NULL && l->handshakes.count >= most;
    if (!full && !crowded) {
        return true;
    }
    if (l->handshakes.count <= most / 4) {
        return false;
    }
    listener_handshake_done(handshakes_excess(&l->handshakes), TSR_EBUSY);
    return true;
}

static void accepted(struct listener *l, int fd)
{
    int on = 1, idle = 30, interval = 10, count = 3;
    arrivals_note(fd);
    if (!make_room(l)) {
        close(fd);
        return;
    }
    if (l->bound.path[0] == 0) {
        setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
        setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
    }
    struct conn *c = conn_new(l->loop);
    if (c == NULL) {
        close(fd);
        return;
    }
    if (conn_attach(c, fd) != 0) {
        conn_close(c, NULL, NULL);
        return;
    }
    moving_accepted(&c->poll->moving, fd);
    if (l->places != NULL) {
        c->places = l->places;
        c->places->taken++;
    }
    if (l->tls != NULL) {
        handshake_begin(l, c);
        return;
    }
    conn_set_open(c);
    l->cb(l, l->arg, c);
}

static void accept_ready(uv_poll_t *handle, int status, int events)
{
    struct listener *l = handle->data;
    (void)status, (void)events;
    for (int i = 0; i < ACCEPT_TURN_MAX && !l->closing; i++) {
        int fd = accept4(l->bound.fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            l->pause_logged = false;
            accepted(l, fd);
            continue;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            accept_pause(l, errno);
            return;
        }
        if (errno == EAGAIN || errno == EWOULDBLOCK) {
            return;
        }
        /* Any other error concerns only this connection, which ended before it was accepted. */
    }
}

/* --- calls ---------------------------------------------------------------------------------- */

static void listener_free(struct listener *l)
{
    net_unbind(&l->bound);
    tls_unref(l->tls);
    free(l);
}

int listener_open(struct loop *loop, const char *address, struct tls *tls, conn_accept_cb cb,
                  void *arg, struct listener **listener_out, struct err *err)
{
    tls_ignore_sigpipe();
    struct listener *l = calloc(1, sizeof *l);
    if (l == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    l->loop = loop;
    l->cb = cb;
    l->arg = arg;
    handshakes_init(&l->handshakes);
    timer_init(&l->pause, loop, accept_resume);
    int status = net_bind(address, &l->bound, err);
    if (status == 0 && uv_poll_init(uv_loop_native(loop), &l->poll, l->bound.fd) != 0) {
        status = err_set(err, TSR_ENOMEM, "cannot listen on %s: out of memory", address);
    }
    if (status != 0) {
        listener_free(l);
        return status;
    }
    tls_ref(tls);
    l->tls = tls;
    l->poll.data = l;
    moving_listens(&l->moving, l->bound.fd);
    uv_poll_start(&l->poll, UV_READABLE, accept_ready);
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
    l->failed = cb;
}

unsigned listener_port(const struct listener *l)
{
    return l->bound.port;
}

void listener_set_tls(struct listener *l, struct tls *tls)
{
    tls_ref(tls);
    tls_unref(l->tls);
    l->tls = tls;
}

static void listener_closed_cb(uv_handle_t *handle)
{
    listener_free(handle->data);
}

void listener_close(struct listener *l)
{
    if (l == NULL || l->closing) {
        return;
    }
    l->closing = true;
    moving_listener_closes(&l->moving);
    timer_stop(&l->pause);
    struct conn *c;
    while ((c = handshakes_first(&l->handshakes)) != NULL) {
        listener_handshake_done(c, TSR_ECANCELED);
    }
    if (l->bound.path[0] != 0) {
        unlink(l->bound.path);
    }
    uv_close((uv_handle_t *)&l->poll, listener_closed_cb);
}
