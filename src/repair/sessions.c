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

enum { SWEEP_EVERY_MS = 5000, IDLE_MS = 15 * 1000 };

struct session_sweep {
    struct replicator *r;
    struct chunk_sessions_idle idle;
    struct chunk_session_end end;
    struct meta_barrier barrier;
    uint8_t (*ids)[SESSION_ID_SIZE];
    size_t count, at, ended;
};

static void sweep_end(struct session_sweep *sweep)
{
    struct replicator *r = sweep->r;
    if (sweep->ended > 0) {
        log_info("replica", "sessions of hosts that went away ended count=%zu", sweep->ended);
        r->checks_dropped = true; /* collect */
        replicator_step_soon(r);
    }
    free(sweep->ids);
    free(sweep);
    r->session_sweep = NULL;
    r->busy--;
    if (r->closing) {
        replicator_maybe_free(r);
    }
}

/* --- ending --------------------------------------------------------------------------------- */

static void end_next(struct session_sweep *sweep);

static void ended_cb(struct chunk_session_end *req, int status)
{
    struct session_sweep *sweep = req->arg;
    sweep->ended += status == 0;
    end_next(sweep);
}

static void end_next(struct session_sweep *sweep)
{
    struct replicator *r = sweep->r;
    if (sweep->at == sweep->count || r->closing) {
        sweep_end(sweep);
        return;
    }
    sweep->end = (struct chunk_session_end){.loop = r->ctx->loop, .cb = ended_cb, .arg = sweep};
    memcpy(sweep->end.session, sweep->ids[sweep->at++], SESSION_ID_SIZE);
    chunk_session_end(r->ctx->chunks, &sweep->end);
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

/* Leaves only those idle sessions in the list that no image names. These are over, and will be
 * ended. */
static void select_unnamed(struct session_sweep *sweep, const struct map *named)
{
    size_t kept = 0;
    for (size_t i = 0; i < sweep->count; i++) {
        char hex[2 * SESSION_ID_SIZE + 1];
        hex_encode(sweep->ids[i], SESSION_ID_SIZE, hex);
        if (map_get(named, hex, strlen(hex)) == NULL) {
            memmove(sweep->ids[kept++], sweep->ids[i], SESSION_ID_SIZE);
        }
    }
    sweep->count = kept;
}

static void barrier_cb(struct meta_barrier *req, int status)
{
    struct session_sweep *sweep = req->arg;
    struct map named;
    map_init(&named);
    if (status == 0) {
        status = named_sessions(sweep->r, &named);
    }
    if (status == 0) {
        select_unnamed(sweep, &named);
    } else {
        sweep->count = 0;
    }
    map_free(&named);
    end_next(sweep);
}

/* The chunk store has listed the idle sessions. Those that begin with the boot tag of this process
 * are its own, and are left out. */
static void idle_cb(struct chunk_sessions_idle *req, int status)
{
    struct session_sweep *sweep = req->arg;
    struct replicator *r = sweep->r;
    (void)status; /* then there are none */
    sweep->ids = req->sessions;
    for (size_t i = 0; i < req->session_count; i++) {
        if (memcmp(sweep->ids[i], r->ctx->boot, sizeof(r->ctx->boot)) != 0) {
            memmove(sweep->ids[sweep->count++], sweep->ids[i], SESSION_ID_SIZE);
        }
    }
    if (sweep->count == 0 || r->closing) {
        sweep->count = 0;
        sweep_end(sweep);
        return;
    }
    sweep->barrier = (struct meta_barrier){
        .loop = r->ctx->loop, .timeout_ms = 5000, .cb = barrier_cb, .arg = sweep};
    meta_barrier(r->meta, &sweep->barrier);
}

void replicator_sessions_tick(struct replicator *r)
{
    uint64_t now = replicator_now(r);
    struct session_sweep *sweep = NULL;
    if (r->session_sweep == NULL && now >= r->sessions_next_ms) {
        sweep = calloc(1, sizeof(*sweep));
    }
    if (sweep == NULL) {
        return;
    }
    r->sessions_next_ms = now + SWEEP_EVERY_MS;
    r->session_sweep = sweep;
    r->busy++;
    sweep->r = r;
    sweep->idle = (struct chunk_sessions_idle){
        .loop = r->ctx->loop, .cb = idle_cb, .arg = sweep, .idle_ms = IDLE_MS};
    chunk_sessions_idle(r->ctx->chunks, &sweep->idle);
}
