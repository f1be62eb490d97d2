/* A request makes rounds over the servers, beginning with the one that answered last, and pauses
 * between two rounds. A short reply is passed on only when it is complete, so that a server's death
 * within it goes unnoticed. A long one flows through two buffers: one fills while the other is
 * written. */
#include "tessera/http/proxy.h"

#include <stdlib.h>
#include <string.h>

#include "http/session.h"
#include "http/upstream.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/metric.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { BUFFER_BYTES = 256 << 10, PAUSE_MS = 500, WATCH_MS = 10 * 60 * 1000 };

/* The server that timed out last. One connection waits for it, so that requests need not. */
struct hung_server {
    char address[HTTP_PROXY_ADDRESS];
    struct upstream *watch; /* NULL: no server is known to hang */
    uint64_t until_ms;      /* the watch ends then, because the server may have been removed */
};

struct http_proxy {
    struct http_proxy_options o;
    struct tls *tls;
    struct list idle;
    size_t preferred;
    uint32_t order;           /* a checksum of the list of servers to which `preferred` refers */
    uint64_t silent_since_ms; /* 0: the last attempt got a reply */
    struct hung_server hung;
};

struct pass {
    struct http_proxy *proxy;
    struct http_req *req;
    struct upstream *upstream;
    char address[HTTP_PROXY_ADDRESS]; /* of this attempt */
    struct timer timer;               /* until the next attempt */
    uint64_t wait_ms, body_wait_ms, deadline_ms;
    size_t server, server_count, tried; /* @tried: in this round */
    bool refused;                       /* a server has sent a 5xx status in this round */
    bool sent, sent_all, keep_alive;
    bool uninvited;        /* the body waits for the server's 100 Continue */
    bool probing;          /* HEAD is sent in place of GET */
    bool vetting;          /* the server is asked for its health first */
    bool vetted;           /* the next attempt keeps the address, even if the list changes */
    size_t unhealthy;      /* the first server that has refused that */
    struct http_head head; /* of the reply that the client gets */
    int64_t left;          /* bytes of its body that have not arrived */
    struct buf filling, writing;
};

static uint64_t now_ms(const struct pass *p)
{
    return loop_now_ms(p->proxy->o.loop);
}

static void pass_free(struct pass *p)
{
    upstream_close(p->upstream);
    timer_stop(&p->timer);
    http_head_free(&p->head);
    buf_free(&p->filling);
    buf_free(&p->writing);
    free(p);
}

/* Headers that concern one connection (RFC 9110 section 7.6.1), or that we write ourselves. */
static bool is_own_header(const char *name)
{
    static const char *const names[] = {"Connection",
                                        "Keep-Alive",
                                        "Proxy-Connection",
                                        "TE",
                                        "Trailer",
                                        "Transfer-Encoding",
                                        "Upgrade",
                                        "Expect",
                                        "Content-Length",
                                        "Date",
                                        "X-OpenStack-Request-ID"};
    for (size_t i = 0; i < array_len(names); i++) {
        if (str_ieq(name, names[i])) {
            return true;
        }
    }
    return false;
}

/* --- a server that hangs ---------------------------------------------------------------------- */

static void watch_start(struct http_proxy *proxy);

static void watch_end(struct http_proxy *proxy)
{
    upstream_close(proxy->hung.watch);
    proxy->hung.watch = NULL;
}

static void on_watch_connected(void *proxy, const struct conn *conn)
{
    (void)conn;
    watch_end(proxy);
}

static void on_watch_failed(void *arg, int status)
{
    struct http_proxy *proxy = arg;
    watch_end(proxy);
    if (status == TSR_ETIMEOUT && loop_now_ms(proxy->o.loop) < proxy->hung.until_ms) {
        watch_start(proxy);
    }
}

/* If that fails, requests try the server themselves. */
static void watch_start(struct http_proxy *proxy)
{
    static const struct upstream_events events = {.connected = on_watch_connected,
                                                  .failed = on_watch_failed};
    (void)upstream_open(proxy->o.loop, proxy->hung.address, proxy->tls, &events, proxy,
                        &proxy->hung.watch);
}

static bool server_hangs(const struct pass *p)
{
    return p->proxy->hung.watch != NULL && strcmp(p->proxy->hung.address, p->address) == 0;
}

static void note_timeout(const struct pass *p)
{
    struct hung_server *hung = &p->proxy->hung;
    hung->until_ms = now_ms(p) + WATCH_MS;
    if (p->server_count > 1 && !server_hangs(p)) {
        watch_end(p->proxy);
        (void)str_copy(hung->address, sizeof(hung->address), p->address);
        watch_start(p->proxy);
    }
}

/* --- failures ------------------------------------------------------------------------------- */

static bool only_reads(const struct http_req *req)
{
    enum http_method method = http_method(req);
    return (method == HTTP_METHOD_GET || method == HTTP_METHOD_HEAD) && !http_has_body(req);
}

static bool may_repeat(const struct pass *p)
{
    enum http_method method = http_method(p->req);
    if (http_replied(p->req)) {
        return method == HTTP_METHOD_GET && !http_has_body(p->req) && p->head.status == 200 &&
               http_header(p->req, "Range") == NULL && http_head_get(&p->head, "ETag") != NULL;
    }
    return !p->sent || only_reads(p->req);
}

/* True: the request has ended. */
static bool tell_failure(struct pass *p, int status, bool last)
{
    struct http_proxy *proxy = p->proxy;
    if (http_replied(p->req)) {
        if (last) {
            metric_add(METRIC_cache_cut_total, 1);
            http_note_cause(p->req, "No image host continued the reply.");
            http_cut(p->req);
        }
        return last;
    }
    bool silent = !p->refused && proxy->silent_since_ms != 0;
    struct http_proxy_failure failure = {.status = status,
                                         .silent_ms =
                                             silent ? now_ms(p) - proxy->silent_since_ms + 1 : 0,
                                         .last = last};
    return proxy->o.failed(proxy->o.arg, p->req, &failure);
}

static void avoid_server(struct pass *p)
{
    if (p->proxy->preferred == p->server) {
        p->proxy->preferred++;
    }
}

/* The next attempt is then a HEAD, because a server would count a GET whose reply is dropped as a
 * download. Servers may accept HEAD and refuse GET, so a request that was taken back may be passed
 * on again. That must not go on for ever. */
static bool may_be_taken_back(const struct pass *p)
{
    return p->proxy->o.recovered != NULL && http_method(p->req) == HTTP_METHOD_GET &&
           !http_has_body(p->req) && !http_replied(p->req) &&
           (!p->refused || now_ms(p) < p->req->first_deadline_ms);
}

static void on_failed(void *arg, int status)
{
    struct pass *p = arg;
    upstream_close(p->upstream);
    p->upstream = NULL;
    if (status == TSR_ETIMEOUT) {
        note_timeout(p);
    }
    avoid_server(p);
    p->server++;
    if (!may_repeat(p)) {
        (void)tell_failure(p, TSR_EUNKNOWN, true);
        pass_free(p);
        return;
    }
    if (++p->tried < p->server_count) {
        timer_start(&p->timer, 0);
        return;
    }
    if (p->vetting && p->refused) { /* the request may work anyway, or its reply names the cause */
        p->vetting = false;
        p->server = p->proxy->preferred = p->unhealthy;
        timer_start(&p->timer, 0);
        return;
    }
    if (!p->refused && p->proxy->silent_since_ms == 0) {
        p->proxy->silent_since_ms = now_ms(p);
    }
    if (tell_failure(p, status, now_ms(p) >= p->deadline_ms)) {
        pass_free(p);
        return;
    }
    p->probing = may_be_taken_back(p);
    p->tried = 0;
    p->refused = false;
    metric_add(METRIC_cache_wait_seconds_total, PAUSE_MS);
    timer_start(&p->timer, PAUSE_MS);
}

static void on_silent(void *arg, uint64_t ms)
{
    struct pass *p = arg;
    avoid_server(p);
    if (may_repeat(p) || ms >= (http_replied(p->req) ? p->body_wait_ms : p->wait_ms)) {
        on_failed(p, TSR_ETIMEOUT);
    }
}

/* --- the reply ------------------------------------------------------------------------------ */

static void begin_reply(struct pass *p)
{
    const struct http_head *head = &p->head;
    const char *image = http_head_get(head, HTTP_PROXY_IMAGE_HEADER);
    if (image != NULL) {
        http_note_image(p->req, image);
    }
    for (size_t i = 0; i < head->field_count; i++) {
        const char *name = head->text + head->fields[i].name;
        if (!is_own_header(name)) {
            http_set_header(p->req, name, head->text + head->fields[i].value);
        }
    }
    if (p->left == 0) {
        p->proxy->o.replied(p->proxy->o.arg, p->req, head->status, p->filling.data,
                            p->filling.size);
    }
    http_begin(p->req, head->status, NULL, head->content_length);
}

static void on_written(struct http_req *req, int status);

static void pump(struct pass *p)
{
    if (p->writing.size == 0 && p->filling.size > 0) {
        struct buf empty = p->writing;
        p->writing = p->filling;
        p->filling = empty;
        http_write(p->req, p->writing.data, p->writing.size, on_written);
    }
    if (p->left == 0 && p->writing.size == 0) {
        http_end(p->req);
        pass_free(p);
    } else if (p->upstream != NULL && p->sent) {
        upstream_pause(p->upstream, p->filling.size >= BUFFER_BYTES);
    }
}

static void on_written(struct http_req *req, int status)
{
    struct pass *p = http_data(req);
    if (status == 0) {
        buf_clear(&p->writing);
        pump(p);
    }
}

static void release_upstream(struct pass *p)
{
    if (p->keep_alive && p->sent_all) {
        upstream_keep(p->upstream, &p->proxy->idle);
    } else {
        upstream_close(p->upstream);
    }
    p->upstream = NULL;
}

static void on_data(void *arg, const char *data, size_t size)
{
    struct pass *p = arg;
    int rv = size > (uint64_t)p->left ? TSR_EPROTO : buf_append(&p->filling, data, size);
    if (rv != 0) {
        on_failed(p, rv);
        return;
    }
    p->left -= (int64_t)size;
    if (p->left == 0) {
        release_upstream(p);
    }
    if (!http_replied(p->req) && (p->left == 0 || p->filling.size >= BUFFER_BYTES)) {
        begin_reply(p);
    }
    if (http_replied(p->req)) {
        p->tried = 0;
        p->deadline_ms = now_ms(p) + p->body_wait_ms;
        pump(p);
    }
}

static bool continues(const struct pass *p, const struct http_head *head)
{
    const char *etag = http_head_get(head, "ETag");
    return head->status == 206 && head->content_length == p->left && etag != NULL &&
           strcmp(etag, http_head_get(&p->head, "ETag")) == 0;
}

/* The last server's 503 is passed on, because it names the cause. */
static bool tries_elsewhere(const struct pass *p, int status)
{
    bool last = p->tried + 1 >= p->server_count && now_ms(p) >= p->deadline_ms;
    return may_repeat(p) &&
           (status == 500 || status == 502 || status == 504 || (status == 503 && !last));
}

static void end_probing(struct pass *p)
{
    const struct http_proxy_options *o = &p->proxy->o;
    release_upstream(p);
    p->probing = false;
    if (p->head.status < 300 && o->recovered(o->arg, p->req)) {
        pass_free(p);
    } else {
        timer_start(&p->timer, 0);
    }
}

static void end_vetting(struct pass *p, int status)
{
    if (status != 200) {
        p->unhealthy = p->refused ? p->unhealthy : p->server;
        p->refused = true;
        on_failed(p, TSR_EUNAVAILABLE);
        return;
    }
    release_upstream(p);
    p->vetting = false;
    p->vetted = true;
    timer_start(&p->timer, 0);
}

static void on_head(void *arg, struct http_head *head)
{
    struct pass *p = arg;
    p->proxy->silent_since_ms = 0;
    p->keep_alive = head->keep_alive;
    if (p->vetting) {
        end_vetting(p, head->status);
        http_head_free(head);
        return;
    }
    if (http_replied(p->req) ? !continues(p, head) : tries_elsewhere(p, head->status)) {
        p->deadline_ms = head->status < 500 ? 0 : p->deadline_ms; /* waiting will not help */
        p->refused = true;
        http_head_free(head);
        on_failed(p, TSR_EUNAVAILABLE);
        return;
    }
    if (http_replied(p->req)) {
        http_head_free(head);
        return;
    }
    if (head->status >= 500 || http_head_get(head, "X-Tessera-Stale") != NULL) {
        avoid_server(p);
    }
    http_head_free(&p->head);
    buf_clear(&p->filling);
    p->head = *head;
    if (p->probing) {
        end_probing(p);
        return;
    }
    bool empty =
        http_method(p->req) == HTTP_METHOD_HEAD || head->status == 204 || head->status == 304;
    p->left = empty ? 0 : head->content_length;
    on_data(p, "", 0);
}

/* --- the request ---------------------------------------------------------------------------- */

static void on_request_body(struct http_req *req, int status, const char *data, size_t size)
{
    struct pass *p = http_data(req);
    if (status == TSR_EEOF || p->upstream == NULL || http_replied(req)) {
        return;
    }
    struct buf *out = upstream_output(p->upstream);
    if (status != 0) { /* the server gets a bad chunk too, and refuses it in its own words */
        (void)buf_append_str(out, "?\r\n");
        upstream_flush(p->upstream);
        return;
    }
    bool chunked = http_content_length(req) < 0;
    if (chunked) {
        (void)buf_printf(out, "%zx\r\n", size);
    }
    (void)buf_append(out, data, size);
    (void)buf_append_str(out, chunked ? "\r\n" : "");
    p->sent_all = size == 0;
    upstream_flush(p->upstream);
    if (out->size >= BUFFER_BYTES) {
        http_body_pause(req);
    }
}

static void on_sent(void *arg)
{
    struct pass *p = arg;
    if (!p->uninvited) {
        http_body_resume(p->req);
    }
}

static void on_invited(void *arg)
{
    struct pass *p = arg;
    if (p->uninvited) {
        p->uninvited = false;
        http_body_stream(p->req, on_request_body);
    }
}

/* Host names the proxy, so that links in the reply lead back to it. The version stays, because it
 * decides what a request without a length means. */
static void write_head(const struct pass *p, struct buf *out)
{
    const struct http_req *req = p->req;
    const char *query = http_query(req), *name, *value;
    char origin[HTTP_PROXY_ADDRESS];
    http_origin(req, origin, sizeof(origin));
    (void)buf_printf(out, "%s %s%s%s HTTP/1.%d\r\nHost: %s\r\n",
                     p->probing ? "HEAD" : http_method_text(req), http_path(req),
                     query[0] != '\0' ? "?" : "", query, http_is_1_0(req) ? 0 : 1,
                     origin + strcspn(origin, "/") + 2);
    for (size_t n = 0; http_header_at(req, n, &name, &value); n++) {
        if (!is_own_header(name) && !str_ieq(name, "Host")) {
            (void)buf_printf(out, "%s: %s\r\n", name, value);
        }
    }
    if (p->uninvited) {
        (void)buf_append_str(out, "Expect: 100-continue\r\n");
    }
    if (http_content_length(req) < 0) {
        (void)buf_append_str(out, "Transfer-Encoding: chunked\r\n");
    } else if (http_header(req, "Content-Length") != NULL) {
        (void)buf_printf(out, "Content-Length: %lld\r\n", (long long)http_content_length(req));
    }
    if (http_replied(req)) {
        (void)buf_printf(out, "Range: bytes=%lld-\r\n",
                         (long long)(p->head.content_length - p->left));
    }
    (void)buf_printf(out, "X-OpenStack-Request-ID: %s\r\n\r\n", http_request_id(req));
}

static void ask_health(struct pass *p)
{
    (void)buf_printf(upstream_output(p->upstream), "HEAD %s HTTP/1.1\r\nHost: localhost\r\n\r\n",
                     p->proxy->o.health_path);
    upstream_flush(p->upstream);
    p->sent_all = true;
}

static void send_request(struct pass *p)
{
    if (p->vetting) {
        ask_health(p);
        return;
    }
    const char *expect = http_header(p->req, "Expect");
    p->uninvited = expect != NULL && str_ieq(expect, "100-continue") && !http_is_1_0(p->req) &&
                   http_has_body(p->req);
    write_head(p, upstream_output(p->upstream));
    upstream_flush(p->upstream);
    p->sent = true;
    p->sent_all = !http_has_body(p->req);
    if (!p->sent_all && !p->uninvited) {
        http_body_stream(p->req, on_request_body);
    }
}

static void on_connected(void *arg, const struct conn *conn)
{
    struct pass *p = arg;
    if (p->proxy->o.accepts(p->proxy->o.arg, conn)) {
        send_request(p);
    } else {
        on_failed(p, TSR_EUNAUTHORIZED);
    }
}

static void attempt(struct timer *timer)
{
    static const struct upstream_events events = {.connected = on_connected,
                                                  .sent = on_sent,
                                                  .invited = on_invited,
                                                  .head = on_head,
                                                  .data = on_data,
                                                  .silent = on_silent,
                                                  .failed = on_failed};
    struct pass *p = container_of(timer, struct pass, timer);
    struct http_proxy *proxy = p->proxy;
    if (!p->vetted) {
        p->address[0] = '\0';
        p->server_count = proxy->o.server(proxy->o.arg, p->server, p->address);
    }
    p->sent = p->vetted = false;
    if (server_hangs(p)) {
        on_failed(p, TSR_ETIMEOUT);
        return;
    }
    p->upstream = upstream_reuse(&proxy->idle, p->address, &events, p);
    if (p->upstream != NULL) {
        send_request(p);
    } else if (p->server_count == 0 || upstream_open(proxy->o.loop, p->address, proxy->tls, &events,
                                                     p, &p->upstream) != 0) {
        on_failed(p, TSR_ECONNECT);
    }
}

static void on_abort(struct http_req *req)
{
    pass_free(http_data(req));
}

/* --- calls ---------------------------------------------------------------------------------- */

/* When the servers have a new order, the first one is the best again. */
static size_t first_server(struct http_proxy *proxy)
{
    uint32_t order = 0;
    for (size_t n = 0, count = 1; n < count; n++) {
        char address[HTTP_PROXY_ADDRESS] = "";
        count = proxy->o.server(proxy->o.arg, n, address);
        order = crc32c(order, address, strlen(address));
    }
    if (order != proxy->order) {
        proxy->order = order;
        proxy->preferred = 0;
    }
    return proxy->preferred;
}

void http_proxy_pass(struct http_proxy *proxy, struct http_req *req, uint64_t wait_ms,
                     uint64_t body_wait_ms)
{
    struct pass *p = tsr_need(malloc(sizeof(*p)));
    *p = (struct pass){.proxy = proxy,
                       .req = req,
                       .server = first_server(proxy),
                       .vetting = proxy->o.health_path != NULL && !only_reads(req),
                       .wait_ms = wait_ms,
                       .body_wait_ms = body_wait_ms,
                       .deadline_ms = loop_now_ms(proxy->o.loop) + wait_ms};
    if (req->first_deadline_ms == 0) {
        req->first_deadline_ms = p->deadline_ms;
    }
    timer_init(&p->timer, proxy->o.loop, attempt);
    http_set_data(req, p);
    http_on_abort(req, on_abort);
    http_body_hear_out(req);
    attempt(&p->timer);
}

int http_proxy_new(const struct http_proxy_options *options, struct http_proxy **out)
{
    struct http_proxy *proxy = calloc(1, sizeof(*proxy));
    if (proxy == NULL) {
        return TSR_ENOMEM;
    }
    proxy->o = *options;
    list_init(&proxy->idle);
    *out = proxy;
    return 0;
}

void http_proxy_set_tls(struct http_proxy *proxy, struct tls *tls)
{
    tls_ref(tls);
    tls_unref(proxy->tls);
    proxy->tls = tls;
    watch_end(proxy);
    upstream_close_idle(&proxy->idle);
}

void http_proxy_free(struct http_proxy *proxy)
{
    http_proxy_set_tls(proxy, NULL);
    free(proxy);
}
