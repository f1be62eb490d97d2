/* If fewer than write_replicas hosts have sealed the data, every other host that answers is tried
 * once before the activation, because a host that is recorded as down may well be running.
 *
 * Then `apply` decides whether there are enough replicas, because it knows which hosts are recorded
 * as up. If there are too few, a host was lost during the upload. There are two ways out, and this
 * code waits for both at once. If the host stays away, it is soon recorded as down, and then fewer
 * replicas are enough. If it is back, or if other hosts are up, one of them gets the missing data;
 * at least one host has all of it. Only one host gets data at a time. If it fails or hangs, the
 * next one is used. The attempt goes on while chunks arrive. */
#include "image/upload/add_replicas.h"

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"

enum {
    AGAIN_MS = 500,
    BEGINS_MS =
        10 * 1000, /* a host that has received nothing by then leaves time for another one */
    HANGS_MS = 60 * 1000,
    DEADLINE_MS = 30 * 1000,
};

static bool listed(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

/* Finds the hosts that are up, have room and have no replica yet, the best first. */
static size_t candidates(const struct enough *e, uint64_t out[REPLICA_HOSTS_MAX])
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(e->ctx->load, hosts), kept = 0;
    size_t count = placement_choose(hosts, known, e->image_id, (int64_t)e->sealed->size, 0,
                                    REPLICA_HOSTS_MAX, out);
    for (size_t i = 0; i < count; i++) {
        if (out[i] != e->ctx->self && !listed(e->sealed->sealed, e->sealed->sealed_count, out[i])) {
            out[kept++] = out[i];
        }
    }
    return kept;
}

/* The session must later end at that host too. */
static bool add_host(struct upload_hosts *hosts, uint64_t id)
{
    if (listed(hosts->ids, hosts->count, id)) {
        return true;
    }
    if (hosts->count == REPLICA_HOSTS_MAX) {
        return false;
    }
    hosts->ids[hosts->count++] = id;
    return true;
}

static void try_next(void *arg);

static void spread_cb(void *arg, int status)
{
    struct enough *e = arg;
    e->spread = NULL;
    if (status == 0) {
        e->moved_ms = loop_now_ms(e->ctx->loop);
        e->sealed->sealed[e->sealed->sealed_count++] = e->host;
    }
    if (enough_trying(e)) {
        try_next(e);
        return;
    }
    if (status != 0) {
        timer_start(&e->timer, AGAIN_MS);
        return;
    }
    timer_stop(&e->timer);
    e->grown = true;
    e->on_more(e->arg);
}

/* @host 0: there is none at present. */
static void spread_to(struct enough *e, uint64_t host)
{
    e->began_ms = loop_now_ms(e->ctx->loop);
    timer_start(&e->timer, AGAIN_MS);
    e->host = host;
    if (host != 0 && add_host(e->hosts, e->host) &&
        replica_spread_start(e->ctx->replica, e->session, e->sealed, e->host, spread_cb, e,
                             &e->spread) != 0) {
        e->spread = NULL;
    }
}

static void next_host(struct enough *e)
{
    uint64_t ids[REPLICA_HOSTS_MAX];
    size_t count = candidates(e, ids);
    spread_to(e, count > 0 ? ids[e->turn++ % count] : 0);
}

/* --- the first attempt at each host --------------------------------------------------------- */

static bool is_short(const struct enough *e)
{
    size_t count = e->sealed->sealed_count;
    return (int)count < e->ctx->limits->write_replicas && count < REPLICA_HOSTS_MAX;
}

static void try_next(void *arg)
{
    struct enough *e = arg;
    uint64_t host;
    while (e->spread == NULL && is_short(e) && (host = roll_call_next(e->roll_call)) != 0) {
        spread_to(e, host);
    }
    if (e->spread != NULL || (is_short(e) && roll_call_waits(e->roll_call))) {
        return;
    }
    roll_call_end(e->roll_call);
    e->roll_call = NULL;
    timer_stop(&e->timer);
    e->on_more(e->arg);
}

static void try_others(struct enough *e)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = is_short(e) ? cluster_load_get(e->ctx->load, hosts) : 0, count = 0;
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        if (h->image_role && h->weight > 0 && h->id != e->ctx->self &&
            placement_has_room(h, (int64_t)e->sealed->stored) &&
            !listed(e->sealed->sealed, e->sealed->sealed_count, h->id)) {
            hosts[count++] = *h;
        }
    }
#ifdef TSR_BREAK_PAUSED_JUDGE
    count = 0;
#endif
    if (count > 0) {
        e->roll_call = roll_call_start(e->ctx, hosts, count, try_next, e);
    }
}

bool enough_trying(const struct enough *e)
{
    return e->roll_call != NULL;
}

/* --- waiting -------------------------------------------------------------------------------- */

/* Returns when the host that gets the data now last made progress. 0: it has received nothing
 * yet. */
static uint64_t sent_ms(const struct enough *e)
{
    return e->spread != NULL ? replica_spread_sent_ms(e->spread) : 0;
}

/* A host that cannot be reached says nothing for long. */
static bool hangs(const struct enough *e)
{
    uint64_t now = loop_now_ms(e->ctx->loop), sent = sent_ms(e), ids[REPLICA_HOSTS_MAX];
    if (sent != 0) {
        return now - sent >= HANGS_MS;
    }
    return now - e->began_ms >= (enough_trying(e) || candidates(e, ids) > 1 ? BEGINS_MS : HANGS_MS);
}

static void tick(struct timer *timer)
{
    struct enough *e = container_of(timer, struct enough, timer);
    if (e->spread != NULL && !hangs(e)) {
        timer_start(&e->timer, AGAIN_MS);
        return;
    }
    if (e->spread != NULL) {
        replica_spread_cancel(e->spread);
        e->spread = NULL;
    }
    if (enough_trying(e)) {
        try_next(e);
    } else {
        next_host(e);
    }
}

int enough_chosen(const struct image_ctx *ctx, const struct upload_hosts *chosen, struct err *err)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(ctx->load, hosts), up = 0;
    for (size_t i = 0; i < known; i++) {
        up += hosts[i].up && hosts[i].image_role && hosts[i].weight > 0;
    }
    size_t needed = ctx->limits->write_replicas > 1 ? (size_t)ctx->limits->write_replicas : 1;
    needed = needed < up ? needed : up; /* as `apply` will count */
    if (chosen->count >= needed) {
        return 0;
    }
    log_warn("image", "an upload is refused: %zu of %zu hosts have room for it, %zu must store it",
             chosen->count, up, needed);
    char hosts_text[COUNT_TEXT];
    return err_set(err, TSR_ENOSPC,
                   "There is not enough space to store the image: %s must store it, and %zu "
                   "of %zu have room for it.",
                   str_count(hosts_text, (int64_t)needed, "host"), chosen->count, up);
}

void enough_init(struct enough *e, struct image_ctx *ctx, const char *image_id,
                 const uint8_t *session, struct upload_hosts *hosts, struct replica_result *sealed,
                 void (*on_more)(void *arg), void *arg)
{
    *e = (struct enough){.ctx = ctx,
                         .image_id = image_id,
                         .session = session,
                         .hosts = hosts,
                         .sealed = sealed,
                         .on_more = on_more,
                         .arg = arg,
                         .moved_ms = loop_now_ms(ctx->loop)};
    timer_init(&e->timer, ctx->loop, tick);
    try_others(e);
}

/* Whether this image lacks nothing but room: all hosts without it are up, and full. */
static bool lacks_room(const struct enough *e)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(e->ctx->load, hosts), full = 0;
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        if (!h->image_role || listed(e->sealed->sealed, e->sealed->sealed_count, h->id)) {
            continue;
        }
        if (!h->up || placement_has_room(h, (int64_t)e->sealed->size)) {
            return false;
        }
        full++;
    }
    return full > 0;
}

bool enough_wanted(struct enough *e)
{
    uint64_t now = loop_now_ms(e->ctx->loop), sent = sent_ms(e);
    char session[2 * SESSION_ID_SIZE + 1];
    hex_encode(e->session, SESSION_ID_SIZE, session);
    if (e->spread == NULL && lacks_room(e) && !room_wait_more(&e->room_wait, e->ctx, session)) {
        return false;
    }
    if (now - e->moved_ms >= DEADLINE_MS && (sent == 0 || now - sent >= HANGS_MS)) {
        return false;
    }
    if (!e->grown && !enough_trying(e) && !timer_running(&e->timer)) {
        next_host(e);
    }
    e->grown = false; /* that answer may refer to fewer replicas */
    return true;
}

int enough_explain(const struct enough *e, int status, struct err *err)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(e->ctx->load, hosts), full = 0;
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        full += h->up && h->image_role && !placement_has_room(h, (int64_t)e->sealed->size) &&
                !listed(e->sealed->sealed, e->sealed->sealed_count, h->id);
    }
    char have[COUNT_TEXT], others[COUNT_TEXT];
    size_t count = e->sealed->sealed_count;
    return full == 0
               ? status
               : err_set(err, TSR_ENOSPC,
                         "There is not enough space to store the image: %s %s it, and %s that "
                         "should store it %s no room for it.",
                         str_count(have, (int64_t)count, "host"), count == 1 ? "has" : "have",
                         str_count(others, (int64_t)full, "other"), full == 1 ? "has" : "have");
}

void enough_end(struct enough *e)
{
    if (e->ctx == NULL) {
        return; /* it has not begun */
    }
    roll_call_end(e->roll_call);
    e->roll_call = NULL;
    timer_stop(&e->timer);
    if (e->spread != NULL) {
        replica_spread_cancel(e->spread);
        e->spread = NULL;
    }
}
