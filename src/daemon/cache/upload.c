/* Turns a PUT of an image's data into a stream of pieces (image/stream.h), each of which any host
 * can take. upload_window.h keeps and sends the pieces.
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
#include "daemon/cache/upload_window.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/http/caller.h"
#include "tessera/image/stream.h"

enum { UPLOADS_MAX = 16 };                  /* that hold memory; more are passed on */
enum { FIRST_POLL_MS = 20, POLL_MS = 200 }; /* the check often ends soon after the seal */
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

struct upload {
    struct list link;
    struct cache_role *role;
    struct http_req *req; /* NULL: it was answered, or the client is gone */
    struct http_caller *caller;
    struct timer timer; /* until the next renewal, or the next question about the check */
    enum upload_state state;
    char image[UUID_TEXT + 1], grant[UPLOAD_GRANT_TEXT + 1];
    struct buf fields;            /* the header lines of all calls */
    struct buf first_fields;      /* those that only the beginning has, such as the token */
    bool repeats;                 /* the client does (ADR 0009) */
    bool ended;                   /* no more of the body will come */
    bool cut;                     /* the client left before that */
    struct upload_window *window; /* while SENDING */
    bool has_pieces_out;          /* they keep the stream alive, so no renewal is due */
    int64_t stored, checked;
    uint64_t progress_ms; /* when the check, or the queue in which it waits, last moved */
    uint64_t poll_ms;     /* the last pause between two questions about the check */
    char digest_hex[65];
    enum outcome outcome;
    struct http_kept_reply *reply;
};

static void upload_free(struct upload *u)
{
    struct cache_role *r = u->role;
    list_remove(&u->link);
    timer_stop(&u->timer);
    http_caller_free(u->caller);
    http_kept_free(u->reply);
    buf_free(&u->fields);
    buf_free(&u->first_fields);
    upload_window_free(&u->window);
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
    timer_stop(&u->timer);
    http_caller_start(caller, &c);
}

static void call(struct upload *u, const char *method, const char *rest, const char *more,
                 struct http_call c)
{
    c.arg = u;
    call_with(u, u->caller, method, rest, more, c);
}

/* The body of a reply that has the @wanted status, or NULL. */
static json_t *reply_json(struct upload *u, int status, int wanted)
{
    size_t size = 0;
    if (status != wanted) {
        return NULL;
    }
    struct http_kept_reply *reply = http_caller_take(u->caller);
    const char *body = http_kept_body(reply, &size);
    json_t *json = json_parse(body, size);
    http_kept_free(reply);
    return json;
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
    upload_window_free(&u->window);
}

/* The outcome is set. */
static void fail(struct upload *u)
{
    if (u->state != SENDING || !u->repeats || u->ended) {
        end_stream(u);
        return;
    }
    u->state = DROPPING;
    timer_stop(&u->timer);
    upload_window_free(&u->window);
    http_body_resume(u->req);
}

/* --- SEALING -------------------------------------------------------------------------------- */

static void on_sealed(void *arg, int status)
{
    struct upload *u = arg;
    uint64_t now = loop_now_ms(u->role->loop);
    json_auto_t *shown = reply_json(u, status, 202);
    bool complete = strcmp(json_str_or(shown, "state", ""), "complete") == 0;
    int64_t checked = json_int(shown, "bytes_checked", u->checked);
    bool moves = checked != u->checked || json_bool(shown, "queue_moves", false);
    u->progress_ms = moves ? now : u->progress_ms;
    u->checked = checked;
    if (complete) {
        if (u->req != NULL) {
            http_reply(u->req, 204, NULL, NULL, 0);
        }
        finish(u);
    } else if (status == 202 && now - u->progress_ms < body_wait_ms(u)) {
        upload_notes_remove(u->role, u->grant); /* the hosts finish it without this cache */
        timer_start(&u->timer, backoff_next(&u->poll_ms, FIRST_POLL_MS, POLL_MS));
    } else {
        take_outcome(u, OUTCOME_UNKNOWN);
        fail(u);
    }
}

static void call_seal(struct upload *u)
{
    char rest[128];
    (void)snprintf(rest, sizeof(rest), "/seal?size=%lld&digest=%s", (long long)u->stored,
                   u->digest_hex);
    call(u, "POST", rest, "", (struct http_call){.wait_ms = body_wait_ms(u), .cb = on_sealed});
}

static void seal(struct upload *u)
{
    u->state = SEALING;
    u->progress_ms = loop_now_ms(u->role->loop);
    upload_window_free(&u->window);
    call_seal(u);
}

/* --- SENDING -------------------------------------------------------------------------------- */

static void put_piece(void *arg, struct http_caller *caller, const char *fields, struct http_call c)
{
    struct upload *u = arg;
    http_caller_cancel(u->caller); /* a renewal */
    u->has_pieces_out = true;
    c.wait_ms = body_wait_ms(u);
    call_with(u, caller, "PUT", "", fields, c);
}

static void on_piece_failed(void *arg, struct http_kept_reply *reply)
{
    struct upload *u = arg;
    u->reply = reply;
    u->outcome = reply != NULL ? OUTCOME_REPLY : OUTCOME_SILENT;
    fail(u);
}

static void end_sending(struct upload *u)
{
    u->stored = upload_window_result(u->window, u->digest_hex);
    if (u->stored > 0) {
        seal(u);
    } else {
        u->outcome = OUTCOME_EMPTY;
        end_stream(u);
    }
}

static void on_window_moved(void *arg)
{
    struct upload *u = arg;
    if (upload_window_is_done(u->window)) {
        end_sending(u);
        return;
    }
    if (u->has_pieces_out && upload_window_is_idle(u->window)) {
        u->has_pieces_out = false;
        timer_start(&u->timer, RENEW_MS);
    }
    if (!u->ended && upload_window_is_full(u->window)) {
        http_body_pause(u->req);
    } else if (!u->ended) {
        http_body_resume(u->req);
    }
}

/* If no host answers, the next piece will wait for one. */
static void on_renewed(void *arg, int status)
{
    struct upload *u = arg;
    if (status >= 400 && status < 500) {
        take_outcome(u, OUTCOME_SILENT);
        fail(u);
    } else {
        timer_start(&u->timer, RENEW_MS);
    }
}

static void on_timer(struct timer *timer)
{
    struct upload *u = container_of(timer, struct upload, timer);
    if (u->state == SEALING) {
        call_seal(u);
    } else {
        upload_window_give_back(u->window); /* its client is slow, so others can use that better */
        call(u, "POST", "/renew", "", (struct http_call){.cb = on_renewed});
    }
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
        upload_window_append(u->window, data, size);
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

static void begin_sending(struct upload *u, size_t piece_bytes, bool sends_records)
{
    const struct upload_window_options options = {.loop = u->role->loop,
                                                  .encoder_pool = u->role->encoder_pool,
                                                  .caller = u->caller,
                                                  .borrowed = &u->role->uploads.borrowed,
                                                  .image = u->image,
                                                  .piece_bytes = piece_bytes,
                                                  .sends_records = sends_records,
                                                  .put = put_piece,
                                                  .moved = on_window_moved,
                                                  .failed = on_piece_failed,
                                                  .arg = u};
    u->state = SENDING;
    u->window = upload_window_new(&options);
    timer_start(&u->timer, RENEW_MS);
    http_body_stream(u->req, on_body);
}

static void on_begun(void *arg, int status)
{
    struct upload *u = arg;
    unsigned sent = http_caller_sent(u->caller);
    json_auto_t *result = reply_json(u, status, 201);
    int64_t bytes = json_int(result, "piece_bytes", 0);
    u->repeats = json_bool(result, "repeats", false);
    if (u->req != NULL && bytes > 0 && bytes <= IMAGE_STREAM_PIECE_BYTES) {
        begin_sending(u, (size_t)bytes, json_bool(result, "accepts_records", false));
        return;
    }
    take_outcome(u, OUTCOME_SILENT);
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
    timer_init(&u->timer, r->loop, on_timer);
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
