/* A slow server and a frozen one are equally silent, and TCP notices neither. So after some silence
 * a second connection is opened as a probe: only a process that runs completes the handshake. */
#include "http/upstream.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/sys/net.h"

enum { CONNECT_MS = 3000, QUIET_MS = 2000, IDLE_MS = 20000 };

struct upstream {
    struct list link;
    char address[HTTP_PROXY_ADDRESS];
    struct tls *tls;
    struct conn *conn, *probe;
    const struct upstream_events *events; /* NULL while it is idle or closing */
    void *arg;
    struct http_parse *parse; /* NULL after the head */
    struct buf output, writing;
    struct conn_write write;
    struct timer timer;
    uint64_t heard_ms;
    bool paused;
};

static uint64_t now_ms(const struct upstream *u)
{
    return loop_now_ms(u->timer.loop);
}

/* --- closing -------------------------------------------------------------------------------- */

static void on_closed(struct conn *conn, void *arg)
{
    struct upstream *u = arg;
    (void)conn;
    http_parse_free(u->parse);
    buf_free(&u->output);
    buf_free(&u->writing);
    tls_unref(u->tls);
    free(u);
}

static void end_probe(struct upstream *u)
{
    if (u->probe != NULL) {
        conn_close(u->probe, NULL, NULL);
        u->probe = NULL;
    }
}

void upstream_close(struct upstream *u)
{
    if (u != NULL) {
        u->events = NULL;
        list_remove(&u->link);
        timer_stop(&u->timer);
        end_probe(u);
        conn_close(u->conn, on_closed, u);
    }
}

/* --- silence -------------------------------------------------------------------------------- */

static void on_probe(struct conn *conn, void *arg, int status)
{
    struct upstream *u = arg;
    (void)conn;
    end_probe(u);
    timer_start(&u->timer, QUIET_MS);
    if (status != TSR_ETIMEOUT) { /* a stopping server refuses, but finishes its requests */
        u->heard_ms = now_ms(u);
    } else if (now_ms(u) - u->heard_ms >= CONNECT_MS) {
        u->events->silent(u->arg, now_ms(u) - u->heard_ms);
    }
}

static void on_timer(struct timer *timer)
{
    struct upstream *u = container_of(timer, struct upstream, timer);
    if (u->events == NULL) {
        upstream_close(u);
    } else if (u->paused || now_ms(u) - u->heard_ms < QUIET_MS ||
               conn_open(timer->loop, u->address, u->tls, NULL, CONNECT_MS, on_probe, u,
                         &u->probe) != 0) {
        timer_start(timer, QUIET_MS);
    }
}

/* --- reading -------------------------------------------------------------------------------- */

/* Returns how many bytes it has used. */
static size_t read_head(struct upstream *u, const char *data, size_t size)
{
    struct http_head head;
    const char *body = NULL;
    size_t used = 0, body_size = 0;
    enum http_event event = http_parse_step(u->parse, data, size, &used, &body, &body_size);
    if (event == HTTP_EV_MORE) {
        return size;
    }
    if (event != HTTP_EV_HEAD) {
        u->events->failed(u->arg, TSR_EPROTO);
        return size;
    }
    http_parse_take_head(u->parse, &head);
    http_parse_free(u->parse);
    if (head.status == 100) {
        http_head_free(&head);
        u->parse = tsr_need(http_parse_new_reply());
        u->events->invited(u->arg);
    } else {
        u->parse = NULL;
        u->events->head(u->arg, &head);
    }
    return used + 1; /* the parser leaves the last byte of a head */
}

static void read_reply(struct upstream *u, const char *data, size_t size)
{
    size_t used = 0;
    while (u->events != NULL && u->parse != NULL && used < size) {
        used += read_head(u, data + used, size - used);
    }
    if (u->events != NULL && used < size) {
        u->events->data(u->arg, data + used, size - used);
    }
}

static void on_read(struct conn *conn, void *arg, int status, const void *data, size_t size)
{
    struct upstream *u = arg;
    (void)conn;
    u->heard_ms = now_ms(u);
    if (u->events == NULL) {
        upstream_close(u);
    } else if (status != 0) {
        u->events->failed(u->arg, status);
    } else {
        read_reply(u, data, size);
    }
}

void upstream_pause(struct upstream *u, bool paused)
{
    if (paused && !u->paused) {
        conn_read_stop(u->conn);
    } else if (!paused && u->paused) {
        conn_read_start(u->conn, on_read, u);
    }
    u->paused = paused;
}

/* --- writing -------------------------------------------------------------------------------- */

/* The reader reports a broken connection, because an early reply may still wait there. */
static void on_written(struct conn_write *write, int status)
{
    struct upstream *u = container_of(write, struct upstream, write);
    if (status == 0 && u->events != NULL) {
        buf_clear(&u->writing);
        upstream_flush(u);
        u->events->sent(u->arg);
    }
}

const struct conn *upstream_conn(const struct upstream *u)
{
    return u->conn;
}

struct buf *upstream_output(struct upstream *u)
{
    return &u->output;
}

void upstream_flush(struct upstream *u)
{
    if (u->output.failed) {
        tsr_out_of_memory();
    }
    if (u->writing.size > 0 || u->output.size == 0) {
        return;
    }
    struct buf empty = u->writing;
    u->writing = u->output;
    u->output = empty;
    u->write = (struct conn_write){
        .cb = on_written, .iov = {{u->writing.data, u->writing.size}}, .iov_count = 1};
    conn_write(u->conn, &u->write);
}

/* --- opening and keeping -------------------------------------------------------------------- */

static void await_reply(struct upstream *u)
{
    u->parse = tsr_need(http_parse_new_reply());
    u->heard_ms = now_ms(u);
    timer_start(&u->timer, QUIET_MS);
}

static void on_connected(struct conn *conn, void *arg, int status)
{
    struct upstream *u = arg;
    if (status != 0) {
        u->events->failed(u->arg, status);
        return;
    }
    conn_be_patient(conn);
    await_reply(u);
    conn_read_start(conn, on_read, u);
    u->events->connected(u->arg, conn);
}

int upstream_open(struct loop *loop, const char *address, struct tls *tls,
                  const struct upstream_events *events, void *arg, struct upstream **out)
{
    struct upstream *u = malloc(sizeof(*u));
    if (u == NULL) {
        return TSR_ENOMEM;
    }
    *u = (struct upstream){.tls = tls, .events = events, .arg = arg};
    (void)str_copy(u->address, sizeof(u->address), address);
    list_init(&u->link);
    timer_init(&u->timer, loop, on_timer);
    int rv = conn_open(loop, address, tls, NULL, CONNECT_MS, on_connected, u, &u->conn);
    if (rv != 0) {
        free(u);
        return rv;
    }
    tls_ref(tls);
    *out = u;
    return 0;
}

void upstream_keep(struct upstream *u, struct list *idle)
{
    if (u->writing.size > 0) {
        upstream_close(u);
        return;
    }
    u->events = NULL;
    end_probe(u);
    buf_free(&u->output);
    buf_free(&u->writing);
    upstream_pause(u, false);
    timer_start(&u->timer, IDLE_MS);
    list_insert_before(idle->next, &u->link); /* the newest is used first, so spare ones end */
}

struct upstream *upstream_reuse(struct list *idle, const char *address,
                                const struct upstream_events *events, void *arg)
{
    list_each(node, idle)
    {
        struct upstream *u = container_of(node, struct upstream, link);
        if (strcmp(u->address, address) == 0) {
            list_remove(node);
            u->events = events;
            u->arg = arg;
            await_reply(u);
            return u;
        }
    }
    return NULL;
}

void upstream_close_idle(struct list *idle)
{
    list_each(node, idle)
    {
        upstream_close(container_of(node, struct upstream, link));
    }
}
