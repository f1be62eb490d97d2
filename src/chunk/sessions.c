/* Sessions of the chunk service: who uses the reservations in the index, and since when they are
 * idle. */
#include "chunk/chunks.h"

#include <stdlib.h>
#include <string.h>

/* After a session has ended, one of its puts may still be on its way or wait here for a thread. It
 * must not reserve anything, because nobody would release it. */
bool session_ended(const struct chunks *c, const uint8_t *session)
{
    return map_get(&c->ended, session, SESSION_ID_SIZE) != NULL;
}

int session_touch(struct chunks *c, const uint8_t *session)
{
    if (session_ended(c, session)) {
        return TSR_ECANCELED;
    }
    return map_put(&c->sessions, session, SESSION_ID_SIZE,
                   (void *)(uintptr_t)(loop_now_ms(c->loop) + 1));
}

static int session_over(struct chunks *c, const uint8_t *session)
{
    map_del(&c->sessions, session, SESSION_ID_SIZE);
    atomic_fetch_add(&c->ends, 1);
    if (c->ended.count >= ENDED_MAX) { /* more than can end within ENDED_MS, so start over */
        map_free(&c->ended);
    }
    return map_put(&c->ended, session, SESSION_ID_SIZE,
                   (void *)(uintptr_t)(loop_now_ms(c->loop) + 1));
}

REQ_TYPE(session_end)

static int session_end_step(struct chunk_req *req, void *txn)
{
    struct chunk_session_end *end = session_end_of(req);
    struct index ix = index_of(req->chunks, txn);
    int rv = index_session_end(&ix, end->session);
    return rv == 0 ? session_over(req->chunks, end->session) : rv;
}

/* If the commit failed, the reservations are still there, and the next collection ends them. */
static void session_end_then(struct chunk_req *req)
{
    struct chunk_session_end *end = session_end_of(req);
    struct chunks *c = req->chunks;
    if (req->status != 0) {
        uint64_t old = loop_now_ms(c->loop) + 1 - c->options.reservation_ms;
        (void)map_put(&c->sessions, end->session, SESSION_ID_SIZE, (void *)(uintptr_t)(old | 1));
    }
    req_finish(req, req->status);
}

void chunk_session_end(struct chunks *c, struct chunk_session_end *req)
{
    if (session_end_begin(c, req)) {
        index_step(&req->base, session_end_step, session_end_then);
    }
}

enum { IDLE_MAX = 256 };

REQ_TYPE(sessions_idle)

static int idle_step(struct chunk_req *req, void *txn)
{
    struct chunk_sessions_idle *idle = sessions_idle_of(req);
    uint64_t now = loop_now_ms(req->chunks->loop) + 1;
    size_t at = 0, size;
    const void *key;
    void *value;
    (void)txn;
    idle->session_count = 0;
    while (idle->session_count < IDLE_MAX &&
           map_next(&req->chunks->sessions, &at, &key, &size, &value)) {
        if (now - (uint64_t)(uintptr_t)value >= idle->idle_ms) {
            memcpy(idle->sessions[idle->session_count++], key, SESSION_ID_SIZE);
        }
    }
    return 0;
}

void chunk_sessions_idle(struct chunks *c, struct chunk_sessions_idle *req)
{
    req->session_count = 0;
    req->sessions = NULL;
    if (!sessions_idle_begin(c, req)) {
        return;
    }
    req->sessions = malloc(IDLE_MAX * sizeof(*req->sessions));
    if (req->sessions == NULL) {
        req_finish(&req->base, TSR_ENOMEM);
        return;
    }
    index_step(&req->base, idle_step, req_finish_then);
}
