/* Ends sessions whose host cannot end them any more, because it died during an upload or import.
 * The data that it had sent here is still reserved.
 *
 * A session is over when no image names it. An image names it before its first chunk leaves its
 * host, because that host applies the command first, and once no image names a session, none ever
 * will again. So we list the sessions that are idle here. A linearizable read then makes sure that
 * this store knows everything that was decided before. Finally we end the sessions that no image
 * names, and what they have not sealed is collected. Without a quorum nothing ends.
 *
 * No image names the sessions of repairs. These belong to this process, which ends its own sessions
 * itself. Nor does an image name those of pieces. Their host does not let them be idle
 * (writer_hosts.c). */
#include "repair/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/id.h"
#include "tessera/base/log.h"

enum { LOOK_EVERY_MS = 5000, IDLE_MS = 15 * 1000 };

struct sessions_look {
    struct replicator *r;
    struct chunk_sessions_idle idle;
    struct chunk_session_end end;
    struct meta_barrier barrier;
    uint8_t (*ids)[SESSION_ID_SIZE];
    size_t count, at, ended;
};

static void look_end(struct sessions_look *look)
{
    struct replicator *r = look->r;
    if (look->ended > 0) {
        log_info("replica", "sessions of hosts that went away ended count=%zu", look->ended);
        r->checks_dropped = true; /* collect */
        replicator_step_soon(r);
    }
    free(look->ids);
    free(look);
    r->sessions_look = NULL;
    r->busy--;
    if (r->closing) {
        replicator_maybe_free(r);
    }
}

/* --- ending --------------------------------------------------------------------------------- */

static void end_next(struct sessions_look *look);

static void ended_cb(struct chunk_session_end *req, int status)
{
    struct sessions_look *look = req->arg;
    look->ended += status == 0;
    end_next(look);
}

static void end_next(struct sessions_look *look)
{
    struct replicator *r = look->r;
    if (look->at == look->count || r->closing) {
        look_end(look);
        return;
    }
    look->end = (struct chunk_session_end){.loop = r->ctx->loop, .cb = ended_cb, .arg = look};
    memcpy(look->end.session, look->ids[look->at++], SESSION_ID_SIZE);
    chunk_session_end(r->ctx->chunks, &look->end);
}

/* --- which ---------------------------------------------------------------------------------- */

static int named_sessions(struct replicator *r, struct map *out)
{
    struct meta_view *view;
    int rv = meta_view_open(r->meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = reason_open_sessions(view, out);
    meta_view_close(view);
    return rv;
}

static void keep_over(struct sessions_look *look, const struct map *named)
{
    size_t kept = 0;
    for (size_t i = 0; i < look->count; i++) {
        char hex[2 * SESSION_ID_SIZE + 1];
        hex_encode(look->ids[i], SESSION_ID_SIZE, hex);
        if (map_get(named, hex, strlen(hex)) == NULL) {
            memmove(look->ids[kept++], look->ids[i], SESSION_ID_SIZE);
        }
    }
    look->count = kept;
}

static void barrier_cb(struct meta_barrier *req, int status)
{
    struct sessions_look *look = req->arg;
    struct map named;
    map_init(&named);
    if (status == 0) {
        status = named_sessions(look->r, &named);
    }
    if (status == 0) {
        keep_over(look, &named);
    } else {
        look->count = 0;
    }
    map_free(&named);
    end_next(look);
}

static void idle_cb(struct chunk_sessions_idle *req, int status)
{
    struct sessions_look *look = req->arg;
    struct replicator *r = look->r;
    (void)status; /* then there are none */
    look->ids = req->sessions;
    for (size_t i = 0; i < req->session_count; i++) {
        if (memcmp(look->ids[i], r->ctx->boot, sizeof(r->ctx->boot)) != 0) {
            memmove(look->ids[look->count++], look->ids[i], SESSION_ID_SIZE);
        }
    }
    if (look->count == 0 || r->closing) {
        look->count = 0;
        look_end(look);
        return;
    }
    look->barrier = (struct meta_barrier){
        .loop = r->ctx->loop, .timeout_ms = 5000, .cb = barrier_cb, .arg = look};
    meta_barrier(r->meta, &look->barrier);
}

void replicator_sessions_tick(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    struct sessions_look *look = NULL;
    if (r->sessions_look == NULL && now >= r->sessions_next_ms) {
        look = calloc(1, sizeof(*look));
    }
    if (look == NULL) {
        return;
    }
    r->sessions_next_ms = now + LOOK_EVERY_MS;
    r->sessions_look = look;
    r->busy++;
    look->r = r;
    look->idle = (struct chunk_sessions_idle){
        .loop = r->ctx->loop, .cb = idle_cb, .arg = look, .idle_ms = IDLE_MS};
    chunk_sessions_idle(r->ctx->chunks, &look->idle);
}
