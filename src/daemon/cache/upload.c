/* Turns a PUT of an image's data into a stream of pieces (image/stream.h), each of which any host
 * can take. sender.h makes the calls of SENDING and SEALING.
 *
 *   state      the call             leaves when                       to
 *   BEGINNING  begins the stream    a host agrees                     SENDING
 *                                   a host refuses                    (the request is passed on)
 *   SENDING    pieces, a renewal    all pieces are stored             SEALING
 *   SEALING    the seal, repeated   the image is active               (204)
 *   DROPPING   none                 the body has ended                ENDING
 *   ENDING     cancels the stream   after one round over the hosts    (the outcome is replied)
 *   EMPTY      a PUT without data   it is answered                    (that is replied)
 *
 * A failure leads to ENDING. As on a host, it first leads to DROPPING if the client would send the
 * rest of its body again (ADR 0009), and an upload whose client leaves after the end of the body
 * goes on. The hosts word all refusals, so the client cannot tell them from those of a PUT. */
#include "daemon/cache/upload.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/upload_notes.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/http/caller.h"
#include "tessera/sender.h"

enum { UPLOADS_MAX = 16 }; /* that hold memory; more are passed on */
enum { RENEW_MS = 20000, CLOSE_MS = 3000, END_WAIT_MS = 15 * 60 * 1000 };

enum upload_state { BEGINNING, SENDING, SEALING, DROPPING, ENDING, EMPTY };

enum outcome {
    OUTCOME_REPLY,    /* that of a host */
    OUTCOME_SILENT,   /* no host has answered */
    OUTCOME_UNKNOWN,  /* the same, but the image may be active */
    OUTCOME_BAD_BODY, /* its chunks are malformed */
    OUTCOME_PASS,     /* the body is unread, and a host shall answer the request itself */
    OUTCOME_EMPTY,    /* the body has no data, which a stream cannot express */
};

/* Carries one call of the sender at a time. */
struct line {
    struct upload *upload;
    struct http_caller *caller;
};

struct upload {
    struct list link;
    struct cache_role *role;
    struct http_req *req; /* NULL: it was answered, or the client is gone */
    struct http_caller *caller;
    enum upload_state state;
    char image[UUID_TEXT + 1], grant[UPLOAD_GRANT_TEXT + 1];
    struct buf fields;       /* the header lines of all calls */
    struct buf first_fields; /* those that only the beginning has, such as the token */
    bool repeats;            /* the client does (ADR 0009) */
    bool ended;              /* no more of the body will come */
    bool cut;                /* the client left before that */
    struct sender *sender;   /* while SENDING and SEALING */
    struct line lines[SENDER_LINES];
    enum outcome outcome;
    struct http_kept_reply *reply;
};

static void stop_sending(struct upload *u)
{
    for (size_t i = 0; u->sender != NULL && i < array_len(u->lines); i++) {
        http_caller_free(u->lines[i].caller);
    }
    sender_free(&u->sender);
}

static void upload_free(struct upload *u)
{
    struct cache_role *r = u->role;
    list_remove(&u->link);
    http_caller_free(u->caller);
    http_kept_free(u->reply);
    buf_free(&u->fields);
    buf_free(&u->first_fields);
    stop_sending(u);
    free(u);
    if (r->uploads.closed != NULL && list_empty(&r->uploads.list)) {
        timer_start(&r->uploads.timer, 0);
    }
}

/* The hosts wait for nothing more from this cache. */
static void finish(struct upload *u)
{
    upload_notes_remove(u->role, u->grant);
    upload_free(u);
}

/* --- calls to the hosts --------------------------------------------------------------------- */

/* @rest: what follows "/stream" in the target. @more: further header lines. */
static void call_with(struct upload *u, struct http_caller *caller, const char *method,
                      const char *rest, const char *more, struct http_call c)
{
    buf_auto_t head = {0};
    (void)buf_printf(&head, "%s /v1/images/%s/stream%s HTTP/1.1\r\n%s%sContent-Length: %zu\r\n\r\n",
                     method, u->image, rest, u->fields.data, more, c.size);
    c.head = tsr_need(head.failed ? NULL : head.data);
    c.new_route = u->state != BEGINNING;
    http_caller_start(caller, &c);
}

static void call(struct upload *u, const char *method, const char *rest, const char *more,
                 struct http_call c)
{
    c.arg = u;
    call_with(u, u->caller, method, rest, more, c);
}

static json_t *json_of(const struct http_kept_reply *reply)
{
    size_t size = 0;
    const char *body = reply != NULL ? http_kept_body(reply, &size) : NULL;
    return size > 0 ? json_parse(body, size) : NULL;
}

static uint64_t body_wait_ms(const struct upload *u)
{
    return (uint64_t)u->role->cfg->cache_body_wait_ms;
}

/* --- failing -------------------------------------------------------------------------------- */

static void answer(struct upload *u)
{
    struct http_req *req = u->req;
    /* Only clients that can send the data again get 503. */
    int unavailable = u->repeats ? TSR_EPROTO : TSR_EUNAVAILABLE;
    u->req = NULL;
    if (req == NULL) {
        return;
    }
    if (u->outcome == OUTCOME_REPLY) {
        http_kept_pass(u->reply, req);
    } else if (u->outcome == OUTCOME_PASS) {
        role_pass(u->role, req);
    } else if (u->outcome == OUTCOME_BAD_BODY) {
        role_reply_json(req, 400, /* word for word what a host answers */
                        json_pack("{s:{s:i,s:s,s:s}}", "error", "code", 400, "title", "Bad Request",
                                  "message", "The request body could not be read."));
    } else {
        const char *why = u->outcome == OUTCOME_UNKNOWN
                              ? "The image hosts did not confirm the image in time. Look at its "
                                "status before you send it again."
                              : "No image host answers this cache.";
        log_warn("cache", "request=%s: %s", http_request_id(req), why);
        role_reply_error(req, unavailable, why);
    }
}

static void take_outcome(struct upload *u, enum outcome without_reply)
{
    http_kept_free(u->reply);
    u->reply = http_caller_take(u->caller);
    u->outcome = u->reply != NULL ? OUTCOME_REPLY : without_reply;
}

static void on_empty(void *arg, int status)
{
    struct upload *u = arg;
    (void)status;
    take_outcome(u, OUTCOME_UNKNOWN);
    answer(u);
    finish(u);
}

static void put_empty(struct upload *u)
{
    buf_auto_t head = {0};
    u->state = EMPTY;
    (void)buf_printf(
        &head, "PUT /v2/images/%s/file HTTP/1.1\r\n%s%sTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        u->image, u->fields.data, u->first_fields.data);
    http_caller_start(u->caller,
                      &(struct http_call){.head = tsr_need(head.failed ? NULL : head.data),
                                          .wait_ms = (uint64_t)u->role->cfg->cache_wait_ms,
                                          .once = true,
                                          .cb = on_empty,
                                          .arg = u});
}

static void on_ended_late(void *arg, int status)
{
    struct upload *u = arg;
    if (status != 204) {
        log_warn("cache", "the upload to image=%s could not be canceled, and will expire",
                 u->image);
    }
    finish(u);
}

static void call_end(struct upload *u, uint64_t wait_ms, void (*cb)(void *arg, int status))
{
    call(u, "DELETE", u->cut ? "?cut=true" : "", "",
         (struct http_call){.wait_ms = wait_ms, .cb = cb});
}

/* The client does not wait for hosts that are away, but they must still hear of the end. */
static void on_ended(void *arg, int status)
{
    struct upload *u = arg;
    if (u->outcome == OUTCOME_EMPTY && status == 204) {
        put_empty(u);
        return;
    }
    answer(u);
    if (status == 204) {
        finish(u);
    } else {
        call_end(u, END_WAIT_MS, on_ended_late);
    }
}

static void end_stream(struct upload *u)
{
    u->state = ENDING;
    call_end(u, u->outcome == OUTCOME_EMPTY ? (uint64_t)u->role->cfg->cache_wait_ms : 0, on_ended);
    stop_sending(u);
}

/* The outcome is set. */
static void fail(struct upload *u)
{
    if (u->state != SENDING || !u->repeats || u->ended) {
        end_stream(u);
        return;
    }
    u->state = DROPPING;
    stop_sending(u);
    http_body_resume(u->req);
}

/* --- SENDING and SEALING -------------------------------------------------------------------- */

static unsigned number_of(const struct line *line)
{
    return (unsigned)(line - line->upload->lines);
}

/* A host asks for the body of a piece when it has admitted that. */
static void on_invited(void *arg)
{
    struct line *line = arg;
    sender_admitted(line->upload->sender, number_of(line));
}

static void on_answered(void *arg, int status)
{
    struct line *line = arg;
    struct upload *u = line->upload;
    http_kept_free(u->reply);
    u->reply = http_caller_take(line->caller);
    json_auto_t *answer = json_of(u->reply);
    if (u->state == SEALING && status == 202) {
        upload_notes_remove(u->role, u->grant); /* the hosts finish it without this cache */
    }
    sender_answered(u->sender, number_of(line), status, answer);
}

static void carry(void *arg, const struct sender_call *c)
{
    struct upload *u = arg;
    struct line *line = &u->lines[c->line];
    buf_auto_t more = {0};
    (void)buf_printf(&more, "%s", c->is_awaited ? "Expect: 100-continue\r\n" : "");
    for (size_t i = 0; i < c->header_count; i++) {
        (void)buf_printf(&more, "%s\r\n", c->headers[i]);
    }
    u->state = c->kind == SENDER_SEAL ? SEALING : u->state;
    call_with(u, line->caller, c->method, c->rest, tsr_need(more.failed ? NULL : more.data),
              (struct http_call){.body = c->body,
                                 .size = c->size,
                                 .wait_ms = c->kind == SENDER_RENEWAL ? 0 : body_wait_ms(u),
                                 .cb = on_answered,
                                 .on_invited = c->is_awaited ? on_invited : NULL,
                                 .arg = line});
}

static const struct link_meter *link_of(void *arg)
{
    struct upload *u = arg;
    return http_caller_link(u->lines[0].caller);
}

static void on_moved(void *arg)
{
    struct upload *u = arg;
    if (!u->ended && sender_is_full(u->sender)) {
        http_body_pause(u->req);
    } else if (!u->ended) {
        http_body_resume(u->req);
    }
}

static void on_sent(void *arg, enum sender_outcome outcome)
{
    static const enum outcome failures[] = {[SENDER_EMPTY] = OUTCOME_EMPTY,
                                            [SENDER_REFUSED] = OUTCOME_REPLY,
                                            [SENDER_SILENT] = OUTCOME_SILENT,
                                            [SENDER_UNKNOWN] = OUTCOME_UNKNOWN};
    struct upload *u = arg;
    if (outcome != SENDER_ACTIVE) {
        u->outcome = failures[outcome];
        fail(u);
        return;
    }
    if (u->req != NULL) {
        http_reply(u->req, 204, NULL, NULL, 0);
    }
    finish(u);
}

static void on_body(struct http_req *req, int status, const char *data, size_t size)
{
    if (status == TSR_EEOF || http_replied(req)) {
        return; /* the abort callback follows, or the upload is over */
    }
    struct upload *u = http_data(req);
    u->ended = status != 0 || size == 0;
    if (u->state == SENDING && status != 0) {
        u->outcome = OUTCOME_BAD_BODY;
        end_stream(u);
    } else if (u->state == SENDING) {
        sender_append(u->sender, data, size);
    } else if (u->state == DROPPING && u->ended) {
        end_stream(u);
    }
}

static void on_abort(struct http_req *req)
{
    struct upload *u = http_data(req);
    u->req = NULL;
    if (u->state == BEGINNING && http_caller_sent(u->caller) == 0) {
        finish(u);
    } else if (u->state == BEGINNING) { /* an end could overtake the beginning */
        u->cut = true;
    } else if (!u->ended && u->state != ENDING) {
        u->cut = true;
        end_stream(u);
    }
}

/* --- BEGINNING ------------------------------------------------------------------------------ */

static void begin_sending(struct upload *u, const json_t *begun)
{
    const struct sender_options options = {.loop = u->role->loop,
                                           .encoder_pool = u->role->encoder_pool,
                                           .borrowed = &u->role->uploads.borrowed,
                                           .renew_ms = RENEW_MS,
                                           .check_wait_ms = body_wait_ms(u),
                                           .call = carry,
                                           .link = link_of,
                                           .moved = on_moved,
                                           .ended = on_sent,
                                           .arg = u};
    for (size_t i = 0; i < array_len(u->lines); i++) {
        u->lines[i] = (struct line){.upload = u, .caller = http_caller_beside(u->caller)};
    }
    u->state = SENDING;
    u->sender = sender_new(&options, begun);
    http_body_stream(u->req, on_body);
}

static void on_begun(void *arg, int status)
{
    struct upload *u = arg;
    unsigned sent = http_caller_sent(u->caller);
    take_outcome(u, OUTCOME_SILENT);
    json_auto_t *begun = status == 201 ? json_of(u->reply) : NULL;
    u->repeats = json_bool(begun, "repeats", false);
    if (u->req != NULL && sender_understands(begun)) {
        begin_sending(u, begun);
        return;
    }
    u->outcome = status != 0 && status < 500 ? OUTCOME_PASS : u->outcome;
    if (sent == 0 || (sent == 1 && status >= 300 && status < 500)) { /* nothing has begun */
        answer(u);
        finish(u);
    } else {
        end_stream(u);
    }
}

static void copy_fields(const struct http_req *req, const char *const *names, struct buf *out)
{
    const char *name, *value;
    for (size_t n = 0; http_header_at(req, n, &name, &value); n++) {
        for (const char *const *wanted = names; *wanted != NULL; wanted++) {
            if (str_ieq(name, *wanted)) {
                (void)buf_printf(out, "%s: %s\r\n", name, value);
            }
        }
    }
}

static void write_fields(struct upload *u)
{
    static const char *const all[] = {"Host", "Accept", "User-Agent", NULL};
    static const char *const first[] = {"X-Auth-Token",       "X-Service-Token",
                                        "Content-Type",       "X-OpenStack-Image-Size",
                                        "X-Image-Meta-Store", NULL};
    copy_fields(u->req, all, &u->fields);
    (void)buf_printf(&u->fields, "X-OpenStack-Request-ID: %s\r\n", http_request_id(u->req));
    copy_fields(u->req, first, &u->first_fields);
    if (u->fields.failed || u->first_fields.failed) {
        tsr_out_of_memory();
    }
}

/* Anything unusual is left to a host, which knows how to answer it. */
static bool is_plain_put(const struct http_req *req, char image[UUID_TEXT + 1])
{
    static const char prefix[] = "/v2/images/";
    static const char *const unusual[] = {"Content-Encoding", "Content-Range", "Idempotency-Key",
                                          "Origin"};
    const char *path = http_path(req), *type = http_header(req, "Content-Type");
    if (http_method(req) != HTTP_METHOD_PUT || http_is_1_0(req) || !http_has_body(req) ||
        http_query(req)[0] != '\0' || type == NULL || !str_ieq(type, "application/octet-stream") ||
        !str_starts(path, prefix) || strlen(path += strlen(prefix)) < UUID_TEXT ||
        strcmp(path + UUID_TEXT, "/file") != 0) {
        return false;
    }
    for (size_t i = 0; i < array_len(unusual); i++) {
        if (http_header(req, unusual[i]) != NULL) {
            return false;
        }
    }
    memcpy(image, path, UUID_TEXT);
    image[UUID_TEXT] = '\0';
    return uuid_valid(image);
}

static size_t count_running(struct cache_role *r)
{
    size_t count = 0;
    list_each(node, &r->uploads.list)
    {
        count += container_of(node, struct upload, link)->state <= SENDING;
    }
    return count;
}

static struct tls *tls_of(void *role)
{
    return ((struct cache_role *)role)->proxy_tls;
}

static struct upload *upload_new(struct cache_role *r, const char *grant, const char *image)
{
    const struct http_caller_options options = {.loop = r->loop,
                                                .server = role_api_address,
                                                .accepts = role_accepts,
                                                .tls = tls_of,
                                                .working = role_hosts_working,
                                                .arg = r};
    struct upload *u = tsr_need(malloc(sizeof(*u)));
    *u = (struct upload){.role = r, .caller = http_caller_new(&options)};
    (void)str_copy(u->image, sizeof(u->image), image);
    (void)str_copy(u->grant, sizeof(u->grant), grant);
    (void)buf_printf(&u->fields, "X-Tessera-Grant: %s\r\n", grant);
    list_insert_before(&r->uploads.list, &u->link);
    return u;
}

bool upload_take(struct cache_role *r, struct http_req *req)
{
    uint8_t secret[UPLOAD_GRANT_BYTES];
    char image[UUID_TEXT + 1], grant[UPLOAD_GRANT_TEXT + 1], query[64] = "?chunk_digests=true";
    if (r->reporter.removed || !is_plain_put(req, image)) {
        return false;
    }
    if (count_running(r) >= UPLOADS_MAX) {
        log_warn("cache",
                 "request=%s: %d uploads are running, so this one depends on a single host",
                 http_request_id(req), UPLOADS_MAX);
        return false;
    }
    loop_random(r->loop, secret, sizeof(secret));
    hex_encode(secret, sizeof(secret), grant);
    upload_notes_add(r, grant, image);
    struct upload *u = upload_new(r, grant, image);
    u->req = req;
    write_fields(u);
    http_set_data(req, u);
    http_on_abort(req, on_abort);
    http_body_hear_out(req);
    if (http_content_length(req) > 0) {
        (void)snprintf(query, sizeof(query), "?chunk_digests=true&length=%lld",
                       (long long)http_content_length(req));
    }
    call(u, "POST", query, u->first_fields.data,
         (struct http_call){.wait_ms = (uint64_t)r->cfg->cache_wait_ms, .cb = on_begun});
    return true;
}

/* --- starting and stopping ------------------------------------------------------------------ */

static void cancel_noted(struct cache_role *r, const char *grant, const char *image)
{
    struct upload *u = upload_new(r, grant, image);
    log_info("cache", "canceling the upload to image=%s, which this cache had not finished", image);
    if (buf_append_str(&u->fields, "Host: localhost\r\n") != 0 || u->fields.failed) {
        tsr_out_of_memory();
    }
    u->cut = true;
    end_stream(u);
}

void upload_open_all(struct cache_role *r)
{
    list_init(&r->uploads.list);
    upload_notes_load(r, cancel_noted);
}

static void on_close_timer(struct timer *timer)
{
    struct cache_role *r = container_of(timer, struct cache_role, uploads.timer);
    void (*closed)(void *role) = r->uploads.closed;
    r->uploads.closed = NULL;
    list_each(node, &r->uploads.list)
    {
        upload_free(container_of(node, struct upload, link));
    }
    closed(r);
}

void upload_close_all(struct cache_role *r, void (*cb)(void *role))
{
    list_each(node, &r->uploads.list)
    {
        struct upload *u = container_of(node, struct upload, link);
        if (u->state == SENDING) { /* the hosts finish a sealed one without this cache */
            u->cut = true;
            end_stream(u);
        }
    }
    r->uploads.closed = cb;
    timer_init(&r->uploads.timer, r->loop, on_close_timer);
    timer_start(&r->uploads.timer, list_empty(&r->uploads.list) ? 0 : CLOSE_MS);
}
