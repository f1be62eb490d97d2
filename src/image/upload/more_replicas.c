/* If fewer than write_replicas hosts have sealed the data, every other host that answers is tried
 * once before the activation, because a host that is recorded as down may well be running.
 *
 * Then `apply` decides whether there are enough replicas, because it knows which hosts are recorded
 * as up. If there are too few, a host was lost during the upload. There are two ways out, and this
 * code waits for both at once. If the host stays away, it is soon recorded as down, and then fewer
 * replicas are enough. If it is back, or if other hosts are up, one of them gets the missing data;
 * at least one host has all of it. Only one host gets data at a time. If it fails or hangs, the
 * next one is used. The attempt goes on while chunks travel, or the host works on its seal.
 *
 * A host that cannot store stays up, and `apply` does not know that it cannot take the data. So
 * the command asks for fewer replicas if this upload has tried such a host, and it has said so.
 * It does the same for a host that the leader has recorded as skipped (cluster/skipping.c).
 *
 * Staged data that is activated in place gets further replicas in the same way. */
#include <string.h>

#include "image/change.h"
#include "image/upload/pipeline_private.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/cluster/host.h"
#include "tessera/meta.h"
#include "tessera/replica.h"

enum {
    AGAIN_MS = 500,
    BEGINS_MS = 10 * 1000, /* a host that has received nothing by then gives way to another one */
    HANGS_MS = 60 * 1000,
    REPORTED_MS = 2000, /* for a host that has reported to the leader that its disk has failed */
    DEADLINE_MS = 30 * 1000,
    WORKING_MS =
        5000, /* a host that has made progress so recently is not given up at the deadline */
};

/* The hosts that store images, have no replica of this one, and have not said that their disk
 * fails. */
struct others {
    size_t count, full; /* full: how many of them are up and have no room */
    struct placement_host targets[CLUSTER_HOSTS_MAX]; /* those that would take it, up or not */
    size_t target_count;
};

static bool is_diskless(const struct pipeline *p, uint64_t host)
{
    return hosts_contain(p->more.diskless, p->more.diskless_count, host);
}

/* Whether the upload may do without that host, once it has confirmed its report. */
static bool reports_unable(const struct pipeline *p, uint64_t id)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(p->ctx->load, hosts);
    for (size_t i = 0; i < known; i++) {
        if (hosts[i].id == id && hosts[i].up && hosts[i].image_role &&
            !placement_is_open(&hosts[i])) {
            return true;
        }
    }
    return !p->ctx->limits->strict_write_replicas && id == placement_excused(hosts, known);
}

static bool lacks_replica(const struct pipeline *p, const struct placement_host *h)
{
    const struct replica_result *sealed = &p->result.sealed;
    return h->image_role && !hosts_contain(sealed->sealed, sealed->sealed_count, h->id);
}

/* A host that has run full is tried again only when all of the data fits. */
static bool is_worth_trying(const struct pipeline *p, const struct placement_host *h)
{
    const struct replica_result *sealed = &p->result.sealed;
    return hosts_contain(sealed->full, sealed->full_count, h->id)
               ? placement_fits(h, &sealed->data)
               : placement_may_fit(h, &sealed->data) &&
                     (placement_has_room(h, 1) || placement_fits(h, &sealed->data));
}

/* A report may be out of date, so hosts that cannot store are targets, too, but the last. */
static void find_others(const struct pipeline *p, struct others *out)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(p->ctx->load, hosts);
    out->count = out->full = out->target_count = 0;
    for (size_t n = 0; n < 2 * known; n++) {
        const struct placement_host *h = &hosts[n < known ? n : n - known];
        bool unable = !placement_is_open(h) ||
                      (h->cannot.store && (!placement_receives(h) || reports_unable(p, h->id)));
        if (unable != (n >= known) || !lacks_replica(p, h) || is_diskless(p, h->id)) {
            continue;
        }
        bool fits = unable || is_worth_trying(p, h);
        out->count++;
        out->full += placement_receives(h) && !fits;
        if (fits) {
            out->targets[out->target_count++] = *h;
        }
    }
}

/* Finds the hosts that are up, may have room and have no replica yet, the best first. The holders
 * take part in the choice, because it prefers unused zones. */
static size_t candidates(const struct pipeline *p, uint64_t out[REPLICA_HOSTS_MAX])
{
    const struct replica_result *sealed = &p->result.sealed;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = cluster_load_get(p->ctx->load, hosts), kept = 0;
    for (size_t i = 0; i < known; i++) {
        hosts[i].cannot.store = !is_worth_trying(p, &hosts[i]);
    }
    size_t count = placement_choose(hosts, known, p->id, &sealed->data, 0, REPLICA_HOSTS_MAX, out);
    for (size_t i = 0; i < count; i++) {
        if (!hosts_contain(sealed->sealed, sealed->sealed_count, out[i])) {
            out[kept++] = out[i];
        }
    }
    for (size_t i = 0; i < known; i++) {
        const struct placement_host *h = &hosts[i];
        if (lacks_replica(p, h) && !is_diskless(p, h->id) && reports_unable(p, h->id)) {
            upload_hosts_add(out, &kept, h->id);
        }
    }
    return kept;
}

static bool too_few(const struct pipeline *p)
{
    size_t count = p->result.sealed.sealed_count;
    return (int)count < p->ctx->limits->write_replicas && count < REPLICA_HOSTS_MAX;
}

/* Returns whether that is new. */
static bool note_diskless(struct pipeline *p, uint64_t host)
{
    struct more_replicas *m = &p->more;
    if (is_diskless(p, host) || m->diskless_count == array_len(m->diskless)) {
        return false;
    }
    log_warn("image", "host=%llu cannot store image=%s, because its disk fails or is full",
             (unsigned long long)host, p->id);
    m->diskless[m->diskless_count++] = host;
    return true;
}

static void next_host(void *arg);

static void spread_done(void *arg, int status)
{
    struct pipeline *p = arg;
    struct more_replicas *m = &p->more;
    m->spread = NULL;
    if (status == 0) {
        m->moved_ms = loop_now_ms(p->ctx->loop);
        upload_hosts_add(p->result.sealed.sealed, &p->result.sealed.sealed_count, m->host);
        upload_hosts_add(m->added, &m->added_count, m->host);
    } else if (status == TSR_ENOSPC) {
        upload_hosts_add(p->result.sealed.full, &p->result.sealed.full_count, m->host);
    }
    bool unable =
        replica_disk_failed(status) || (status == TSR_ENOSPC && reports_unable(p, m->host));
    bool news = status == 0 || (unable && note_diskless(p, m->host));
    if (m->probe != NULL) {
        next_host(p);
    } else if (!news) {
        timer_start(&m->timer, AGAIN_MS);
    } else {
        timer_stop(&m->timer);
        m->grown = true;
        m->on_more(p);
    }
}

/* @host joins the pipeline's hosts, because the session must end there too. 0: there is none now.
 */
static void spread_to(struct pipeline *p, uint64_t host)
{
    struct more_replicas *m = &p->more;
    m->began_ms = loop_now_ms(p->ctx->loop);
    timer_start(&m->timer, AGAIN_MS);
    m->host = host;
    if (host != 0 && upload_hosts_add(p->hosts.ids, &p->hosts.count, host) &&
        replica_spread_start(p->ctx->replica, p->session, &p->result.sealed, host, spread_done, p,
                             &m->spread) != 0) {
        m->spread = NULL;
    }
}

static void spread_cancel(struct more_replicas *m)
{
    if (m->spread != NULL) {
        replica_spread_cancel(m->spread);
        m->spread = NULL;
    }
}

/* During the probe, the next host is one that has answered. Later, the candidates take turns. */
static void next_host(void *arg)
{
    struct pipeline *p = arg;
    struct more_replicas *m = &p->more;
    uint64_t ids[REPLICA_HOSTS_MAX], host;
    if (m->probe == NULL) {
        size_t count = candidates(p, ids);
        spread_to(p, count > 0 ? ids[m->turn++ % count] : 0);
        return;
    }
    while (m->spread == NULL && too_few(p) && (host = host_probe_next(m->probe)) != 0) {
        spread_to(p, host);
    }
    if (m->spread == NULL && !(too_few(p) && host_probe_waits(m->probe))) {
        more_replicas_end(m);
        m->on_more(p);
    }
}

/* For how long the present attempt has made no progress. */
static uint64_t silence_ms(const struct pipeline *p)
{
    uint64_t progress_ms = replica_spread_progress_ms(p->more.spread);
    return loop_now_ms(p->ctx->loop) - (progress_ms != 0 ? progress_ms : p->more.began_ms);
}

/* A host that has reported its disk as failed does not answer now, because that disk hangs. */
static bool disk_hangs(const struct pipeline *p)
{
    const struct more_replicas *m = &p->more;
    return reports_unable(p, m->host) && replica_spread_sent_ms(m->spread) == 0 &&
           silence_ms(p) >= REPORTED_MS;
}

/* A host that cannot be reached says nothing for long. */
static bool hangs(const struct pipeline *p)
{
    const struct more_replicas *m = &p->more;
    uint64_t sent = replica_spread_sent_ms(m->spread), ids[REPLICA_HOSTS_MAX];
    bool replaceable = sent == 0 && (m->probe != NULL || candidates(p, ids) > 1);
    return silence_ms(p) >= (replaceable ? BEGINS_MS : HANGS_MS);
}

static void tick(struct timer *timer)
{
    struct pipeline *p = container_of(timer, struct pipeline, more.timer);
    if (p->more.spread != NULL && disk_hangs(p)) {
        spread_cancel(&p->more);
        spread_done(p, TSR_EIO);
    } else if (p->more.spread != NULL && !hangs(p)) {
        timer_start(timer, AGAIN_MS);
    } else {
        spread_cancel(&p->more);
        next_host(p);
    }
}

/* The replicas of staged data are those of its record, as `apply` counts them, and the added ones.
 */
static void read_staged(struct pipeline *p)
{
    struct replica_result *sealed = &p->result.sealed;
    json_auto_t *record = NULL;
    json_t *state;
    const char *name;
    if (change_read(p->ctx, p->id, &record) != 0) {
        return;
    }
    const char *hex = json_str_or(record, "manifest", "");
    (void)hex_decode(hex, strlen(hex), sealed->manifest.bytes, sizeof(sealed->manifest.bytes));
    sealed->data = upload_hosts_data_of(record);
    sealed->sealed_count = p->more.added_count;
    memcpy(sealed->sealed, p->more.added, sizeof(sealed->sealed));
    json_object_foreach(json_obj(record, "replicas"), name, state)
    {
        int64_t id;
        if (json_is_string(state) && strcmp(json_string_value(state), "present") == 0 &&
            str_to_i64(name, 1, INT64_MAX, &id) == 0) {
            upload_hosts_add(sealed->sealed, &sealed->sealed_count, (uint64_t)id);
        }
    }
}

void more_replicas_begin(struct pipeline *p, void (*on_more)(struct pipeline *p))
{
    struct others others;
    p->more = (struct more_replicas){.on_more = on_more, .moved_ms = loop_now_ms(p->ctx->loop)};
    room_wait_end(&p->room_wait);
    p->room_wait = (struct room_wait){0}; /* a shortage while writing does not count any more */
    timer_init(&p->more.timer, p->ctx->loop, tick);
    if (p->in_place) {
        read_staged(p);
    }
    find_others(p, &others);
#if defined(TSR_BREAK_PAUSED_JUDGE) || defined(TSR_BREAK_ACTIVATE)
    others.target_count = 0;
#endif
    if (too_few(p) && others.target_count > 0) {
        p->more.probe = host_probe_start(p->ctx, others.targets, others.target_count, next_host, p);
    }
}

bool more_replicas_wanted(struct pipeline *p)
{
    struct more_replicas *m = &p->more;
    struct others others;
    uint64_t now = loop_now_ms(p->ctx->loop);
    uint64_t sent = m->spread != NULL ? replica_spread_sent_ms(m->spread) : 0;
    if (p->in_place) {
        read_staged(p);
    }
    find_others(p, &others);
    bool all_full = others.full > 0 && others.full == others.count;
    if (m->spread == NULL && all_full && !room_wait_more(&p->room_wait, p->ctx, p->id)) {
        return false;
    }
    bool works = m->spread != NULL && replica_spread_progress_ms(m->spread) != 0 &&
                 silence_ms(p) < WORKING_MS;
    if (now - m->moved_ms >= DEADLINE_MS && !works && (sent == 0 || now - sent >= HANGS_MS)) {
        return false;
    }
    if (!m->grown && m->probe == NULL && !timer_running(&m->timer)) {
        next_host(p);
    }
    m->grown = false; /* that answer may refer to fewer replicas */
    return true;
}

static bool is_skipped(const struct pipeline *p, const struct host *record)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t known = record->skipped ? cluster_load_get(p->ctx->load, hosts) : 0;
    for (size_t i = 0; i < known; i++) {
        if (hosts[i].id == record->id) {
            return (hosts[i].flaws & FLAW_SKIPPED) != 0;
        }
    }
    return false;
}

int more_replicas_required(const struct pipeline *p)
{
    const struct replica_result *sealed = &p->result.sealed;
    int wanted = p->ctx->limits->write_replicas, able = (int)sealed->sealed_count, excused = 0;
    hosts_auto_t *hosts = NULL;
    if (able >= wanted || p->ctx->limits->strict_write_replicas ||
        hosts_load(p->ctx->meta, &hosts) != 0) {
        return wanted;
    }
    hosts_each(host, hosts) {
        if (is_diskless(p, host->id) || is_skipped(p, host)) {
            excused++;
        } else if (host->state == HOST_UP && host->role == HOST_IMAGE) {
            able += !hosts_contain(sealed->sealed, sealed->sealed_count, host->id);
        }
    }
    return excused > 0 && able < wanted ? able : wanted;
}

int more_replicas_explain(const struct pipeline *p, struct err *err)
{
    struct others others;
    char have[COUNT_TEXT], full[COUNT_TEXT];
    size_t count = p->result.sealed.sealed_count;
    find_others(p, &others);
    if (others.full == 0) {
        return TSR_EUNAVAILABLE;
    }
    return err_set(err, TSR_ENOSPC,
                   "There is not enough space to store the image: %s %s it, and %s that "
                   "should store it %s no room for it.",
                   str_count(have, (int64_t)count, "host"), count == 1 ? "has" : "have",
                   str_count(full, (int64_t)others.full, "other"),
                   others.full == 1 ? "has" : "have");
}

void more_replicas_end(struct more_replicas *m)
{
    if (m->on_more != NULL) {
        host_probe_end(m->probe);
        m->probe = NULL;
        timer_stop(&m->timer);
        spread_cancel(m);
    }
}
