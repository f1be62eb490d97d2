#include "tessera/http/caller.h"

#include <stdlib.h>
#include <string.h>

#include "http/upstream.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/http/send_hosts.h"

enum { WRITE_BYTES = 256 << 10, REPLY_MAX = 1 << 20 };
enum { PAUSE_MS = 500, TICK_MS = 1000 };
/* A busy host may stall, wait for Keystone, and then for its log, before it answers. */
enum { ANSWER_MS = 35000 };

struct http_kept_reply {
    struct http_head head;
    struct buf body;
};

/* What callers that work beside each other share. */
struct servers {
    unsigned callers;
    struct list idle;
    unsigned round;
    struct send_hosts choice;                           /* of this round */
    char addresses[SEND_HOSTS_MAX][HTTP_PROXY_ADDRESS]; /* likewise */
};

struct http_caller {
    struct http_caller_options o;
    struct servers *servers;
    struct link_meter link;
    struct timer timer; /* until the next attempt, or it watches the running one */

    struct http_call call;
    struct buf head;
    uint64_t deadline_ms;
    unsigned sent;
    bool tried_all; /* no server of this round had failed before the call */
    struct http_kept_reply *reply;

    struct upstream *upstream; /* NULL: no attempt runs */
    struct send_attempt attempt;
    unsigned round;    /* in which it began */
    bool invited;      /* the body may be sent */
    size_t offset;     /* in the body */
    uint64_t moved_ms; /* when the attempt began, or the server last took a part of the request */
    struct http_kept_reply *arriving;
};

static uint64_t now_ms(const struct http_caller *c)
{
    return loop_now_ms(c->o.loop);
}

static void measure_link(struct http_caller *c)
{
    link_meter_read(&c->link, conn_socket(upstream_conn(c->upstream)));
}

const struct link_meter *http_caller_link(const struct http_caller *c)
{
    return &c->link;
}

/* --- replies -------------------------------------------------------------------------------- */

void http_kept_free(struct http_kept_reply *reply)
{
    if (reply != NULL) {
        http_head_free(&reply->head);
        buf_free(&reply->body);
        free(reply);
    }
}

const char *http_kept_body(const struct http_kept_reply *reply, size_t *size_out)
{
    *size_out = reply->body.size;
    return reply->body.data != NULL ? reply->body.data : "";
}

void http_kept_pass(const struct http_kept_reply *reply, struct http_req *req)
{
    static const char *const names[] = {"Retry-After", "Vary", "WWW-Authenticate"};
    for (size_t i = 0; i < array_len(names); i++) {
        const char *value = http_head_get(&reply->head, names[i]);
        if (value != NULL) {
            http_set_header(req, names[i], value);
        }
    }
    http_reply(req, reply->head.status, http_head_get(&reply->head, "Content-Type"),
               reply->body.data, reply->body.size);
}

struct http_kept_reply *http_caller_take(struct http_caller *c)
{
    struct http_kept_reply *reply = c->reply;
    c->reply = NULL;
    return reply;
}

/* --- the end of an attempt ------------------------------------------------------------------ */

/* Another caller may have begun a new round, in which the servers have other numbers. */
static bool is_of_this_round(const struct http_caller *c)
{
    return c->round == c->servers->round;
}

static void end_attempt(struct http_caller *c, bool good)
{
    timer_stop(&c->timer);
    if (c->upstream == NULL) {
        return;
    }
    if (is_of_this_round(c)) {
        send_hosts_end(&c->servers->choice, &c->attempt, good && c->call.size > 0, now_ms(c));
    }
    if (good && c->offset == c->call.size && c->reply->head.keep_alive) {
        upstream_keep(c->upstream, &c->servers->idle);
    } else {
        upstream_close(c->upstream);
    }
    c->upstream = NULL;
    http_kept_free(c->arriving);
    c->arriving = NULL;
}

static void finish(struct http_caller *c)
{
    c->call.cb(c->call.arg, c->reply != NULL ? c->reply->head.status : 0);
}

static void on_failed(void *arg, int status)
{
    struct http_caller *c = arg;
    (void)status;
    end_attempt(c, false);
    if (is_of_this_round(c)) {
        send_hosts_fail(&c->servers->choice, c->attempt.host);
    }
    if (c->call.once && c->sent > 0) {
        finish(c);
    } else {
        timer_start(&c->timer, 0);
    }
}

/* A call that no other server may get gains nothing from giving up early. */
static void on_silent(void *arg, uint64_t ms)
{
    struct http_caller *c = arg;
    if (!c->call.once || ms >= c->call.wait_ms) {
        on_failed(c, TSR_ETIMEOUT);
    }
}

static void on_data(void *arg, const char *data, size_t size)
{
    struct http_caller *c = arg;
    struct http_kept_reply *reply = c->arriving;
    int status = reply->head.status;
    uint64_t length = status == 204 ? 0 : (uint64_t)reply->head.content_length;
    if (length > REPLY_MAX || size > length - reply->body.size ||
        buf_append(&reply->body, data, size) != 0) {
        on_failed(c, TSR_EPROTO);
        return;
    }
    if (reply->body.size < length) {
        return;
    }
    c->arriving = NULL;
    if ((status == 401 || status == 404) &&
        c->call.new_route) { /* it says nothing about the call */
        http_kept_free(reply);
        on_failed(c, TSR_ENOTSUP);
        return;
    }
    http_kept_free(c->reply);
    c->reply = reply;
    if (status >= 500) {
        on_failed(c, TSR_EUNAVAILABLE);
        return;
    }
    end_attempt(c, true);
    finish(c);
}

static void on_head(void *arg, struct http_head *head)
{
    struct http_caller *c = arg;
    c->arriving = tsr_need(calloc(1, sizeof(*c->arriving)));
    c->arriving->head = *head;
    measure_link(c);
    on_data(c, "", 0);
}

/* --- an attempt ----------------------------------------------------------------------------- */

static void send_more(void *arg)
{
    struct http_caller *c = arg;
    size_t left = c->call.size - c->offset, n = left < WRITE_BYTES ? left : WRITE_BYTES;
    c->moved_ms = now_ms(c);
    if (n > 0 && c->invited) {
        measure_link(c);
        (void)buf_append(upstream_output(c->upstream), (const char *)c->call.body + c->offset, n);
        c->offset += n;
    }
    upstream_flush(c->upstream);
}

static void on_invited(void *arg)
{
    struct http_caller *c = arg;
    if (!c->invited) {
        c->invited = true;
        send_more(c);
        c->call.on_invited(c->call.arg);
    }
}

static void send_request(struct http_caller *c)
{
    c->sent++;
    c->invited = c->call.on_invited == NULL;
    link_meter_restart(&c->link);
    (void)buf_append(upstream_output(c->upstream), c->head.data, c->head.size);
    send_more(c);
}

static void on_connected(void *arg, const struct conn *conn)
{
    struct http_caller *c = arg;
    if (c->o.accepts(c->o.arg, conn)) {
        send_request(c);
    } else {
        on_failed(c, TSR_EUNAUTHORIZED);
    }
}

/* The servers may have changed. The list is read once, so that their numbers hold for a round. */
static void begin_round(struct http_caller *c)
{
    size_t count = c->o.server(c->o.arg, 0, c->servers->addresses[0]);
    count = count < SEND_HOSTS_MAX ? count : SEND_HOSTS_MAX;
    for (size_t i = 1; i < count; i++) {
        (void)c->o.server(c->o.arg, i, c->servers->addresses[i]);
    }
    c->servers->round++;
    send_hosts_init(&c->servers->choice, (unsigned)count);
    for (size_t i = c->o.working != NULL ? c->o.working(c->o.arg) : count; i < count; i++) {
        send_hosts_avoid(&c->servers->choice, (unsigned)i);
    }
}

static void attempt(struct http_caller *c)
{
    static const struct upstream_events events = {.connected = on_connected,
                                                  .sent = send_more,
                                                  .invited = on_invited,
                                                  .head = on_head,
                                                  .data = on_data,
                                                  .silent = on_silent,
                                                  .failed = on_failed};
    if (!send_hosts_begin(&c->servers->choice, now_ms(c), &c->attempt)) {
        send_hosts_close(&c->servers->choice);
        begin_round(c);
        if (c->tried_all && now_ms(c) >= c->deadline_ms) {
            finish(c);
            return;
        }
        timer_start(&c->timer, c->tried_all ? PAUSE_MS : 0);
        c->tried_all = true;
        return;
    }
    const char *address = c->servers->addresses[c->attempt.host];
    c->attempt.bytes = (int64_t)c->call.size;
    c->round = c->servers->round;
    c->offset = 0;
    c->moved_ms = now_ms(c);
    timer_start(&c->timer, TICK_MS);
    c->upstream = upstream_reuse(&c->servers->idle, address, &events, c);
    if (c->upstream != NULL) {
        send_request(c);
    } else if (upstream_open(c->o.loop, address, c->o.tls(c->o.arg), &events, c, &c->upstream) !=
               0) {
        send_hosts_end(&c->servers->choice, &c->attempt, false, now_ms(c));
        on_failed(c, TSR_ECONNECT);
    }
}

static void on_timer(struct timer *timer)
{
    struct http_caller *c = container_of(timer, struct http_caller, timer);
    uint64_t now = now_ms(c);
    if (c->upstream == NULL) {
        attempt(c);
    } else if (now >= c->deadline_ms && now - c->moved_ms >= ANSWER_MS) {
        on_failed(c, TSR_ETIMEOUT);
    } else if (!c->call.once && c->call.size > 0 && is_of_this_round(c) &&
               send_hosts_overdue(&c->servers->choice, &c->attempt, now)) {
        end_attempt(c, false);
        attempt(c);
    } else {
        timer_start(timer, TICK_MS);
    }
}

/* --- calls ---------------------------------------------------------------------------------- */

void http_caller_cancel(struct http_caller *c)
{
    end_attempt(c, false);
}

void http_caller_start(struct http_caller *c, const struct http_call *call)
{
    http_caller_cancel(c);
    http_kept_free(http_caller_take(c));
    buf_clear(&c->head);
    if (buf_append_str(&c->head, call->head) != 0) {
        tsr_out_of_memory();
    }
    c->call = *call;
    c->sent = 0;
    c->tried_all = true;
    for (unsigned i = 0; i < c->servers->choice.count; i++) {
        c->tried_all = c->tried_all && !c->servers->choice.hosts[i].failed;
    }
    c->deadline_ms = now_ms(c) + call->wait_ms;
    timer_start(&c->timer, 0);
}

unsigned http_caller_sent(const struct http_caller *c)
{
    return c->sent;
}

static struct http_caller *caller_new(const struct http_caller_options *options,
                                      struct servers *servers)
{
    struct http_caller *c = tsr_need(calloc(1, sizeof(*c)));
    c->o = *options;
    c->servers = servers;
    servers->callers++;
    timer_init(&c->timer, options->loop, on_timer);
    return c;
}

struct http_caller *http_caller_new(const struct http_caller_options *options)
{
    struct servers *servers = tsr_need(calloc(1, sizeof(*servers)));
    struct http_caller *c = caller_new(options, servers);
    list_init(&c->servers->idle);
    begin_round(c);
    return c;
}

struct http_caller *http_caller_beside(const struct http_caller *other)
{
    return caller_new(&other->o, other->servers);
}

void http_caller_free(struct http_caller *c)
{
    http_caller_cancel(c);
    if (--c->servers->callers == 0) {
        upstream_close_idle(&c->servers->idle);
        send_hosts_close(&c->servers->choice);
        free(c->servers);
    }
    http_kept_free(c->reply);
    buf_free(&c->head);
    free(c);
}
