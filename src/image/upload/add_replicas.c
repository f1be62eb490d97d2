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
static size_t candidates(const struct more_replicas *m, uint64_t out[REPLICA_HOSTS_MAX])
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(m->ctx->load, hosts), kept = 0;
    size_t count = placement_choose(hosts, known, m->image_id, (int64_t)m->sealed->stored, 0,
                                    REPLICA_HOSTS_MAX, out);
    for (size_t i = 0; i < count; i++) {
        if (out[i] != m->ctx->self && !listed(m->sealed->sealed, m->sealed->sealed_count, out[i])) {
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
    struct more_replicas *m = arg;
    m->spread = NULL;
    if (status == 0) {
        m->moved_ms = loop_now_ms(m->ctx->loop);
        m->sealed->sealed[m->sealed->sealed_count++] = m->host;
    }
    if (more_replicas_trying(m)) {
        try_next(m);
        return;
    }
    if (status != 0) {
        timer_start(&m->timer, AGAIN_MS);
        return;
    }
    timer_stop(&m->timer);
    m->grown = true;
    m->on_more(m->arg);
}

/* @host 0: there is none at present. */
static void spread_to(struct more_replicas *m, uint64_t host)
{
    m->began_ms = loop_now_ms(m->ctx->loop);
    timer_start(&m->timer, AGAIN_MS);
    m->host = host;
    if (host != 0 && add_host(m->hosts, m->host) &&
        replica_spread_start(m->ctx->replica, m->session, m->sealed, m->host, spread_cb, m,
                             &m->spread) != 0) {
        m->spread = NULL;
    }
}

static void next_host(struct more_replicas *m)
{
    uint64_t ids[REPLICA_HOSTS_MAX];
    size_t count = candidates(m, ids);
    spread_to(m, count > 0 ? ids[m->turn++ % count] : 0);
}

/* --- the first attempt at each host --------------------------------------------------------- */

static bool is_short(const struct more_replicas *m)
{
    size_t count = m->sealed->sealed_count;
    return (int)count < m->ctx->limits->write_replicas && count < REPLICA_HOSTS_MAX;
}

static void try_next(void *arg)
{
    struct more_replicas *m = arg;
    uint64_t host;
    while (m->spread == NULL && is_short(m) && (host = roll_call_next(m->roll_call)) != 0) {
        spread_to(m, host);
    }
    if (m->spread != NULL || (is_short(m) && roll_call_waits(m->roll_call))) {
        return;
    }
    roll_call_end(m->roll_call);
    m->roll_call = NULL;
    timer_stop(&m->timer);
    m->on_more(m->arg);
}

static void try_others(struct more_replicas *m)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = is_short(m) ? cluster_load_get(m->ctx->load, hosts) : 0, count = 0;
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        if (h->image_role && h->weight > 0 && h->id != m->ctx->self &&
            placement_has_room(h, (int64_t)m->sealed->stored) &&
            !listed(m->sealed->sealed, m->sealed->sealed_count, h->id)) {
            hosts[count++] = *h;
        }
    }
#ifdef TSR_BREAK_PAUSED_JUDGE
    count = 0;
#endif
    if (count > 0) {
        m->roll_call = roll_call_start(m->ctx, hosts, count, try_next, m);
    }
}

bool more_replicas_trying(const struct more_replicas *m)
{
    return m->roll_call != NULL;
}

/* --- waiting -------------------------------------------------------------------------------- */

/* Returns when the host that gets the data now last made progress. 0: it has received nothing
 * yet. */
static uint64_t sent_ms(const struct more_replicas *m)
{
    return m->spread != NULL ? replica_spread_sent_ms(m->spread) : 0;
}

/* A host that cannot be reached says nothing for long. */
static bool hangs(const struct more_replicas *m)
{
    uint64_t now = loop_now_ms(m->ctx->loop), sent = sent_ms(m), ids[REPLICA_HOSTS_MAX];
    if (sent != 0) {
        return now - sent >= HANGS_MS;
    }
    return now - m->began_ms >=
           (more_replicas_trying(m) || candidates(m, ids) > 1 ? BEGINS_MS : HANGS_MS);
}

static void tick(struct timer *timer)
{
    struct more_replicas *m = container_of(timer, struct more_replicas, timer);
    if (m->spread != NULL && !hangs(m)) {
        timer_start(&m->timer, AGAIN_MS);
        return;
    }
    if (m->spread != NULL) {
        replica_spread_cancel(m->spread);
        m->spread = NULL;
    }
    if (more_replicas_trying(m)) {
        try_next(m);
    } else {
        next_host(m);
    }
}

void more_replicas_init(struct more_replicas *m, struct image_ctx *ctx, const char *image_id,
                        const uint8_t *session, struct upload_hosts *hosts,
                        struct replica_result *sealed, void (*on_more)(void *arg), void *arg)
{
    *m = (struct more_replicas){.ctx = ctx,
                                .image_id = image_id,
                                .session = session,
                                .hosts = hosts,
                                .sealed = sealed,
                                .on_more = on_more,
                                .arg = arg,
                                .moved_ms = loop_now_ms(ctx->loop)};
    timer_init(&m->timer, ctx->loop, tick);
    try_others(m);
}

/* Whether this image lacks nothing but room: all hosts without it are up, and full. */
static bool lacks_room(const struct more_replicas *m)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(m->ctx->load, hosts), full = 0;
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        if (!h->image_role || listed(m->sealed->sealed, m->sealed->sealed_count, h->id)) {
            continue;
        }
        if (!h->up || placement_has_room(h, (int64_t)m->sealed->stored)) {
            return false;
        }
        full++;
    }
    return full > 0;
}

bool more_replicas_wanted(struct more_replicas *m)
{
    uint64_t now = loop_now_ms(m->ctx->loop), sent = sent_ms(m);
    if (m->spread == NULL && lacks_room(m) && !room_wait_more(&m->room_wait, m->ctx, m->image_id)) {
        return false;
    }
    if (now - m->moved_ms >= DEADLINE_MS && (sent == 0 || now - sent >= HANGS_MS)) {
        return false;
    }
    if (!m->grown && !more_replicas_trying(m) && !timer_running(&m->timer)) {
        next_host(m);
    }
    m->grown = false; /* that answer may refer to fewer replicas */
    return true;
}

int more_replicas_explain(const struct more_replicas *m, int status, struct err *err)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(m->ctx->load, hosts), full = 0;
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        full += h->up && h->image_role && !placement_has_room(h, (int64_t)m->sealed->stored) &&
                !listed(m->sealed->sealed, m->sealed->sealed_count, h->id);
    }
    char have[COUNT_TEXT], others[COUNT_TEXT];
    size_t count = m->sealed->sealed_count;
    return full == 0
               ? status
               : err_set(err, TSR_ENOSPC,
                         "There is not enough space to store the image: %s %s it, and %s that "
                         "should store it %s no room for it.",
                         str_count(have, (int64_t)count, "host"), count == 1 ? "has" : "have",
                         str_count(others, (int64_t)full, "other"), full == 1 ? "has" : "have");
}

void more_replicas_end(struct more_replicas *m)
{
    if (m->ctx == NULL) {
        return; /* it has not begun */
    }
    roll_call_end(m->roll_call);
    m->roll_call = NULL;
    timer_stop(&m->timer);
    if (m->spread != NULL) {
        replica_spread_cancel(m->spread);
        m->spread = NULL;
    }
}
