/* On a patch day the hosts reboot one after the other. An image that was uploaded while the first
 * was away is only on the second, and the first begins to fetch it when it returns. If the second
 * stopped now, nobody could serve that image until it is back. So its stop waits.
 *
 * It waits only for work that will end: another host must be running, and be fetching such an image
 * or about to be told so. Images that are meant to have one replica hold nothing up.
 *
 * A host that stalls, this one or another, seems to end that work. So the wait goes on for as long
 * as the virtual IP would outlast the stall.
 *
 * Invariant: the wait ends within its limit, and sooner if the others make no progress. */
#include "cluster/only_copies.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/lease.h"
#include "cluster/report.h"
#include "cluster/state.h"
#include "cluster/fitness/live_tolerance.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/consensus/timing.h"

enum {
    LOOK_MS = 200,
    PLAN_MS = 5000,   /* the leader gives a host that has returned its replicas within this time */
    STALL_MS = 15000, /* progress shows with each chunk, which takes seconds on a thin link */
};

/* The images that no running host but this one has. */
struct only_copies {
    uint64_t awaited;   /* a running host is to fetch them */
    uint64_t unplanned; /* one could, but has not been told yet */
    int64_t progress;   /* changes whenever one of those hosts has received something */
    uint64_t present;   /* the hosts that could fetch them, or have said that they stop */
};

struct copies_wait {
    struct cluster *c;
    struct timer timer;
    struct only_copies last;
    uint64_t until_ms, progress_ms;
    uint64_t counted_ms; /* when @last was counted */
    void (*cb)(void *arg);
    void *arg;
};

/* The other hosts that run, stay, and can store replicas. */
static uint64_t find_receivers(struct cluster *c, const struct tolerance *t)
{
    uint64_t receivers =
        t->image_hosts & tolerance_fit(t, DUTY_COMMIT, FLAWS_DISK_HANGS) & ~t->full & ~t->leaving;
    for (size_t i = 0; i < t->count; i++) {
        const struct host_report *report = health_report(c, t->hosts[i].id);
        if (t->hosts[i].id == c->o.self || report->stops_soon || report->stopping ||
            report->cannot.store) {
            receivers &= ~host_set_of(i);
        }
    }
    return receivers;
}

/* Without a quorum no replica is planned or recorded, so there is nothing to wait for. */
static struct only_copies count(struct cluster *c)
{
    struct only_copies found = {0};
    struct live_tolerance live;
    if (cluster_now(c) - state_contact_ms(c) >= timing_ms(TIMING_CONTACT_LOST, c->o.election_ms) ||
        live_tolerance_read(c, &live) != 0) {
        return found;
    }
    const struct tolerance *t = &live.t;
    uint64_t self = tolerance_host(t, c->o.self), receivers = find_receivers(c, t), fetchers = 0;
    for (size_t i = 0; i < t->group_count; i++) {
        const struct image_group *group = &t->groups[i];
        if ((group->whole & (t->serving | self)) != self) {
            continue;
        }
        if ((group->awaited & receivers) != 0) {
            found.awaited += group->count;
            fetchers |= group->awaited & receivers;
        } else if (receivers != 0 && host_set_size(group->whole | group->awaited) <
                                         (group->wanted != 0 ? group->wanted : t->replicas)) {
            found.unplanned += group->count;
        }
    }
    for (size_t i = 0; i < t->count; i++) {
        const struct host_report *report = health_report(c, t->hosts[i].id);
        bool stops = t->hosts[i].id != c->o.self && (report->stops_soon || report->stopping);
        found.present |= stops ? host_set_of(i) : receivers & host_set_of(i);
        if ((fetchers & host_set_of(i)) != 0) {
            found.progress += report->replicas_fetched + report->replicas_present;
        }
    }
    return found;
}

static void on_look(struct timer *timer)
{
    struct copies_wait *w = container_of(timer, struct copies_wait, timer);
    struct cluster *c = w->c;
    uint64_t now = cluster_now(c);
    struct only_copies found = c->closing ? (struct only_copies){0} : count(c);
    bool misses_host = (w->last.present & ~found.present) != 0 && !c->closing;
    if (misses_host && now - w->counted_ms < LEASE_PATIENCE_MS) {
        found = w->last;
    } else {
        w->counted_ms = now;
    }
    if (found.awaited != w->last.awaited || found.progress != w->last.progress) {
        w->progress_ms = now;
    }
    w->last = found;
    uint64_t left = found.awaited + found.unplanned;
    bool stalled = now - w->progress_ms >= (found.awaited > 0 ? STALL_MS : PLAN_MS);
    if (left > 0 && !stalled && now < w->until_ms && !c->stopping) {
        timer_start(&w->timer, LOOK_MS);
        return;
    }
    if (left > 0) {
        log_warn("cluster", "this host stops with the only copy of images, because %s count=%llu",
                 stalled ? "no other host makes progress in fetching them"
                         : "drain_timeout_ms has passed",
                 (unsigned long long)left);
    }
    w->cb(w->arg);
    free(w);
    cluster_unpend(c);
}

void only_copies_wait(struct cluster *c, uint64_t limit_ms, void (*cb)(void *arg), void *arg)
{
    struct only_copies found = count(c);
    uint64_t now = cluster_now(c), images = found.awaited + found.unplanned;
    if (images == 0) {
        cb(arg);
        return;
    }
    log_info("cluster",
             "this host waits until another one has fetched the images that only it has count=%llu",
             (unsigned long long)images);
    struct copies_wait *w = tsr_need(malloc(sizeof(*w)));
    *w = (struct copies_wait){.c = c,
                              .last = found,
                              .until_ms = now + limit_ms,
                              .progress_ms = now,
                              .counted_ms = now,
                              .cb = cb,
                              .arg = arg};
    c->stops_soon = true;
    report_send(c);
    cluster_pend(c);
    timer_init(&w->timer, c->o.loop, on_look);
    timer_start(&w->timer, LOOK_MS);
}
