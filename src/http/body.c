/* Request bodies: whole or piece by piece, with flow control.
 *
 * The bodies that a server collects share one budget. If new ones had to wait for it, a few senders
 * that stall could keep everybody else out. So the oldest unfinished body is given up instead. Its
 * age counts, and not its silence, which a sender could end with a single byte. */
#include "http/session.h"

#include "tessera/base/scoped.h"

static bool asked(const struct http_req *req)
{
    return req->mode == BODY_COLLECT || req->mode == BODY_STREAM;
}

/* Whether the parser may go on with this body. */
bool body_wanted(const struct http_req *req)
{
    return req->mode == BODY_DROP ||
           (asked(req) && !req->body_finished && !req->paused && req->body_fail == 0);
}

static void ask(struct http_req *req, enum body_mode mode, http_body_cb cb)
{
    tsr_assert(req->mode == BODY_UNASKED && !req->ended && req->body_cb == NULL);
    req->mode = mode;
    req->body_cb = cb;
    struct session *s = req->session;
    if (!req->invited && req->body_fail == 0 && s->phase == PHASE_BODY && !s->dead) {
        req->invited = true;
        if (req->received == 0 && s->in.size == 0) {
            reply_continue(s);
        }
    }
    session_kick(s);
}

void http_body_collect(struct http_req *req, size_t max, http_body_cb cb)
{
    req->collect_max = max;
    if (req->head.content_length > 0 && (uint64_t)req->head.content_length > max) {
        req->body_fail = TSR_ETOOBIG; /* such a body is not invited either */
    }
    ask(req, BODY_COLLECT, cb);
}

void http_body_stream(struct http_req *req, http_body_cb cb)
{
    ask(req, BODY_STREAM, cb);
}

void http_body_pause(struct http_req *req)
{
    req->paused = true;
}

void http_body_resume(struct http_req *req)
{
    if (req->paused) {
        req->paused = false;
        session_kick(req->session);
    }
}

void http_body_hear_out(struct http_req *req)
{
    req->hear_out = true;
}

/* Takes what was collected out of the request, and out of the budget. */
static struct buf take_collected(struct http_req *req)
{
    struct buf taken = req->collected;
    if (taken.capacity > 0) {
        req->session->server->collected_bytes -= taken.capacity;
        list_remove(&req->collecting);
    }
    req->collected = (struct buf){0};
    return taken;
}

void body_forget(struct http_req *req)
{
    struct buf taken = take_collected(req);
    buf_free(&taken);
}

/* A body that is alone may have any size that its handler allows. */
static void keep_budget(struct http_server *server)
{
    struct list *all = &server->collecting;
    while (server->collected_bytes > server->options.collected_max && all->next != all->prev) {
        struct http_req *oldest = container_of(all->next, struct http_req, collecting);
        body_forget(oldest);
        oldest->body_fail = TSR_EUNAVAILABLE;
        session_kick(oldest->session);
    }
}

static void collect(struct http_req *req, const char *data, size_t size)
{
    struct http_server *server = req->session->server;
    size_t before = req->collected.capacity;
    if (size > req->collect_max - req->collected.size) {
        req->body_fail = TSR_ETOOBIG;
        return;
    }
    if (buf_append(&req->collected, data, size) != 0) {
        req->body_fail = TSR_ENOMEM;
        return;
    }
    if (before == 0) {
        list_push(&server->collecting, &req->collecting);
    }
    server->collected_bytes += req->collected.capacity - before;
    keep_budget(server);
}

void body_piece(struct http_req *req, const char *data, size_t size)
{
    req->received += (int64_t)size;
    switch (req->mode) {
    case BODY_STREAM:
        req->body_cb(req, 0, data, size);
        break;
    case BODY_COLLECT:
        collect(req, data, size);
        break;
    default:
        req->session->dropped += (int64_t)size;
        break;
    }
}

bool body_deliver(struct http_req *req)
{
    struct session *s = req->session;
    if (!asked(req) || req->body_finished || req->paused) {
        return false;
    }
    if (req->body_fail != 0) {
        req->body_finished = true;
        req->mode = BODY_UNASKED;
        body_forget(req);
        req->body_cb(req, req->body_fail, NULL, 0);
        return true;
    }
    if (s->phase != PHASE_DONE) {
        return false;
    }
    req->body_finished = true;
    if (req->mode == BODY_COLLECT) {
        buf_auto_t body = take_collected(req);
        req->body_cb(req, 0, body.data != NULL ? body.data : "", body.size);
    } else {
        req->body_cb(req, 0, NULL, 0);
    }
    return true;
}

void body_abort(struct http_req *req)
{
    if (asked(req) && !req->body_finished && !req->ended) {
        req->body_finished = true;
        req->body_cb(req, req->body_fail != 0 ? req->body_fail : TSR_EEOF, NULL, 0);
    }
}
