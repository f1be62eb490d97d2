/* Before a host stops or leaves, the other hosts must confirm its replicas (guard_check.c). That
 * can take much longer than a request may wait, and several requests may ask the same. So this file
 * keeps one check for each question, and answers the requests that wait for it.
 *
 *   yielding   the host of a drain is still dropping replicas, which leaves less to check
 *   running    the hosts are being asked; a request whose time is up is told to ask again
 *   ended      the result is delivered, and then kept for a while
 *
 * A result normally serves only the requests that waited for it. If a request had to leave without
 * it, a later one gets it too, for about as long as the check took. A check begins again if a host
 * that it relies on has stopped or will leave, or if the disks of such a host or of the host in
 * question have changed. If only the records have changed, it catches up with them.
 *
 * Invariant: a request succeeds only with the result of a check that has ended, and that still
 * holds at the moment of the answer. */
#include "cluster/placement/guard.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/failed_disks.h"
#include "cluster/placement/guard_check.h"
#include "cluster/placement/planner.h"
#include "cluster/placement/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/model/reason.h"
#include "tessera/base/str.h"

enum {
    HOSTS_WAIT_MS = 100,
    DROPS_BEGIN_MS = 1200, /* for the planner's walk, and for the host's next report */
    DISKS_TEXT = 64,
    REUSE_MIN_MS = 10 * 1000,
    KEEP_MS = 10 * 60 * 1000, /* a result that is this old, or a check that nobody asks for, ends */
};

struct guard {
    struct list link, waiters;
    struct timer timer;
    uint64_t began_ms, asked_ms, ended_ms; /* ended_ms 0: it runs */
    uint64_t first_asked_ms;
    bool yielding;          /* see awaits_drops */
    bool overdue;           /* a request had to leave without the result */
    char disks[DISKS_TEXT]; /* see guard_ask_disk */
    struct guard_check check;
};

struct waiter {
    struct list link;
    struct timer timer;
    struct cluster *c;
    struct guard *guard; /* NULL: this host does not lead any more */
    guard_cb cb;
    void *arg;
};

struct guards {
    struct list checks; /* of struct guard: those that run, and those whose result is kept */
};

struct guards *guards_new(void)
{
    struct guards *guards = tsr_need(calloc(1, sizeof(*guards)));
    list_init(&guards->checks);
    return guards;
}

/* --- requests ------------------------------------------------------------------------------- */

static void answer(struct waiter *w, int status)
{
    static const struct guard_result none;
    const struct guard_result *result = w->guard != NULL ? &w->guard->check.result : &none;
    struct cluster *c = w->c;
    struct err err = {0};
    char images[COUNT_TEXT];
    tsr_assert(status != 0 || (w->guard != NULL && w->guard->ended_ms != 0));
    if (status == TSR_EAGAIN) {
        (void)reason_set(&err, status, REASON_CHECKING,
                         "the other hosts are still checking their replicas (%s so far): ask again",
                         str_count(images, (int64_t)result->images, "image"));
    } else if (w->guard == NULL) {
        (void)reason_set(&err, status, REASON_NO_LEADER, "leadership changed meanwhile");
    } else if (status != 0) {
        (void)err_set(&err, status, "%s",
                      status == TSR_ETIMEOUT ? planner_unheard : "the images could not be read");
    }
    list_remove(&w->link);
    timer_stop(&w->timer);
    w->cb(w->arg, status, result, &err);
    free(w);
    cluster_unpend(c);
}

static void on_waiter_timer(struct timer *timer)
{
    struct waiter *w = container_of(timer, struct waiter, timer);
    if (w->guard == NULL) {
        answer(w, w->c->closing ? TSR_ECANCELED : TSR_ENOTLEADER);
        return;
    }
    w->guard->overdue = w->guard->yielding || w->guard->check.host_count > 0;
    answer(w, w->guard->overdue ? TSR_EAGAIN : TSR_ETIMEOUT);
}

/* --- checks --------------------------------------------------------------------------------- */

static void guard_free(struct guard *g)
{
    tsr_assert(list_empty(&g->waiters));
    guard_check_clear(&g->check);
    free(g);
}

/* Ends a check, and fails the requests that wait for it. If calls to other hosts are still open,
 * on_answered frees it later. */
static void discard(struct guard *g)
{
    struct list *link;
    while ((link = list_pop(&g->waiters)) != NULL) {
        struct waiter *w = container_of(link, struct waiter, link);
        w->guard = NULL;
        timer_start(&w->timer, 1);
    }
    list_remove(&g->link);
    timer_stop(&g->timer);
    g->check.canceled = true;
    if (g->check.open == 0) {
        guard_free(g);
    }
}

static void on_answered(struct guard_check *k)
{
    struct guard *g = container_of(k, struct guard, check);
    if (k->canceled) {
        guard_free(g);
    } else {
        timer_start(&g->timer, 0);
    }
}

static void restart(struct guard *g)
{
    struct guard_check *k = &g->check;
    struct cluster *c = k->c;
    enum guard_kind kind = k->kind;
    struct guard_hosts subjects = k->subjects;
    guard_check_clear(k);
    *k = (struct guard_check){
        .c = c, .kind = kind, .subjects = subjects, .on_answered = on_answered};
    map_init(&k->confirmed);
    g->began_ms = cluster_now(c);
    g->ended_ms = 0;
    g->overdue = false;
    timer_start(&g->timer, 1);
}

/* The check has ended. Before each answer, this makes sure that the result still holds. It answers
 * only one request in each turn of the loop, because the callback may act on the result, for
 * example by removing a host. */
static void deliver(struct guard *g)
{
    if (list_empty(&g->waiters)) {
        discard(g); /* KEEP_MS are over */
    } else if (!guard_check_holds(&g->check)) {
        restart(g);
    } else if (guard_check_is_behind(&g->check, g->ended_ms)) {
        guard_check_walk_again(&g->check);
        g->ended_ms = 0;
        timer_start(&g->timer, 1);
    } else {
        struct list *first = g->waiters.next;
        g->overdue = false;
        timer_start(&g->timer, first->next == &g->waiters ? KEEP_MS : 0);
        answer(container_of(first, struct waiter, link), 0);
    }
}

static void fail(struct guard *g, int status)
{
    struct list *link;
    list_remove(&g->link); /* so that the callbacks do not find it */
    while ((link = list_pop(&g->waiters)) != NULL) {
        answer(container_of(link, struct waiter, link), status);
    }
    guard_free(g);
}

/* A host that is drained drops a replica after two others have read it (repair/keeper.c). That is
 * the evidence that this check asks for, so it begins when the drops end or stall, and has only
 * what is left read again. */
static bool awaits_drops(const struct guard *g)
{
    const struct guard_check *k = &g->check;
    if (k->kind != GUARD_DRAIN || k->host_count > 0 || !health_fresh(k->c, k->subjects.ids[0])) {
        return false;
    }
    const struct host_report *report = health_report(k->c, k->subjects.ids[0]);
    return report->replicas_present > 0 &&
           (report->replicas_dropping || cluster_now(k->c) - g->first_asked_ms < DROPS_BEGIN_MS);
}

static void on_guard_timer(struct timer *timer)
{
    struct guard *g = container_of(timer, struct guard, timer);
    uint64_t now = cluster_now(g->check.c);
    if (g->ended_ms != 0 || (list_empty(&g->waiters) && now - g->asked_ms >= KEEP_MS)) {
        deliver(g);
        return;
    }
    g->yielding = awaits_drops(g);
    if (g->yielding) {
        g->began_ms = now;
        timer_start(timer, HOSTS_WAIT_MS);
        return;
    }
    int rv = guard_check_step(&g->check);
    if (rv == 0) {
        g->ended_ms = now;
        timer_start(timer, list_empty(&g->waiters) ? KEEP_MS : 0);
    } else if (rv != TSR_EAGAIN) {
        fail(g, rv);
    } else if (g->check.pauses) {
        timer_start(timer, GUARD_PAUSE_MS);
    } else if (g->check.open == 0) {
        timer_start(timer, g->check.host_count > 0 ? 1 : HOSTS_WAIT_MS);
    }
}

static bool is_about(const struct guard *g, const struct guard_hosts *hosts)
{
    return g->check.subjects.count == hosts->count &&
           memcmp(g->check.subjects.ids, hosts->ids, hosts->count * sizeof(hosts->ids[0])) == 0;
}

/* Returns the check for this question, and begins one if there is none. */
static struct guard *guard_for(struct cluster *c, enum guard_kind kind,
                               const struct guard_hosts *hosts, const char *disks)
{
    struct guards *guards = c->placement->guards;
    list_each(link, &guards->checks)
    {
        struct guard *g = container_of(link, struct guard, link);
        if (g->check.kind != kind || !is_about(g, hosts)) {
            continue;
        }
        if (strcmp(g->disks, disks) == 0) {
            g->asked_ms = cluster_now(c);
            return g;
        }
        if (list_empty(&g->waiters)) {
            discard(g);
        }
    }
    struct guard *g = tsr_need(calloc(1, sizeof(*g)));
    g->check.c = c;
    g->check.kind = kind;
    g->check.subjects = *hosts;
    map_init(&g->check.confirmed);
    (void)str_copy(g->disks, sizeof(g->disks), disks);
    g->asked_ms = g->first_asked_ms = cluster_now(c);
    if (kind == GUARD_DRAIN) { /* the drops begin when the placements no longer name the host */
        planner_want(c);
        cluster_kick(c);
    }
    list_init(&g->waiters);
    list_push(&guards->checks, &g->link);
    timer_init(&g->timer, c->o.loop, on_guard_timer);
    restart(g);
    return g;
}

static bool is_recent(const struct guard *g)
{
    uint64_t age_ms = cluster_now(g->check.c) - g->ended_ms;
    return age_ms < REUSE_MIN_MS || age_ms < g->ended_ms - g->began_ms;
}

static void ask(struct cluster *c, enum guard_kind kind, const struct guard_hosts *hosts,
                const char *disks, uint64_t wait_ms, guard_cb cb, void *arg)
{
    struct waiter *w = tsr_need(calloc(1, sizeof(*w)));
    *w = (struct waiter){.c = c, .cb = cb, .arg = arg};
    cluster_pend(c);
    list_init(&w->link);
    timer_init(&w->timer, c->o.loop, on_waiter_timer);
    timer_start(&w->timer, c->leader ? wait_ms : 1);
    if (!c->leader) {
        return;
    }
    struct guard *g = w->guard = guard_for(c, kind, hosts, disks);
    list_push(&g->waiters, &w->link);
    if (g->ended_ms != 0 && g->overdue && is_recent(g)) {
        timer_start(&g->timer, 0);
    } else if (g->ended_ms != 0) {
        restart(g);
    }
}

void guard_ask(struct cluster *c, enum guard_kind kind, uint64_t host, uint64_t wait_ms,
               guard_cb cb, void *arg)
{
    ask(c, kind, &(struct guard_hosts){{host}, 1}, "", wait_ms, cb, arg);
}

void guard_ask_stop(struct cluster *c, const struct guard_hosts *hosts, uint64_t wait_ms,
                    guard_cb cb, void *arg)
{
    ask(c, GUARD_STOP, hosts, "", wait_ms, cb, arg);
}

void guard_ask_disk(struct cluster *c, uint64_t host, const char *disks, uint64_t wait_ms,
                    guard_cb cb, void *arg)
{
    ask(c, GUARD_DISK, &(struct guard_hosts){{host}, 1}, disks, wait_ms, cb, arg);
}

const struct guard_result *guard_peek(struct cluster *c, enum guard_kind kind, uint64_t host)
{
    struct guard *g = c->leader ? guard_for(c, kind, &(struct guard_hosts){{host}, 1}, "") : NULL;
    if (g == NULL || g->ended_ms == 0) {
        return NULL;
    }
    if (guard_check_holds(&g->check) && (g->check.result.needed.count == 0 || is_recent(g))) {
        return &g->check.result;
    }
    restart(g);
    return NULL;
}

json_t *guard_silent_names(struct cluster *c, const struct guard_result *result)
{
    json_t *names = json_array();
    hosts_auto_t *hosts = hosts_read_names(c);
    for (size_t i = 0; i < result->silent_count; i++) {
        const char *name = hosts_name(hosts, result->silent[i]);
        (void)json_array_append_new(names, json_string(name));
    }
    return names;
}

json_t *guard_failed_disks(struct cluster *c, const struct guard_hosts *hosts)
{
    json_t *paths = json_array();
    for (size_t i = 0; i < hosts->count; i++) {
        failed_disks_name(health_report(c, hosts->ids[i]), paths);
    }
    return paths;
}

/* Normally a drain is done when the plan holds no image on the host any more. But a damaged replica
 * stays `present` in the record, so the plan waits for ever for a copy of an image that is whole
 * nowhere. Hosts report such images as lost. So the drain is also done when there are lost images,
 * and nothing is being copied any more. */
bool guard_drain_due(struct cluster *c, const struct plan_load *load)
{
    bool lost = false, copying = false;
    for (size_t i = 0; i < health_count(c); i++) {
        const struct host_report *report =
            health_fresh(c, health_at(c, i)->id) ? &health_at(c, i)->report : &host_report_none;
        lost = lost || report->data_lost > 0;
        copying = copying || report->replicas_missing > 0;
    }
    return load->held == 0 || (lost && !copying && load->waiting == 0);
}

uint64_t guard_drain_left(const struct guard_result *result, uint64_t held)
{
    uint64_t left = held > result->held_in_vain ? held - result->held_in_vain : 0;
    return left > result->needed.count ? left : result->needed.count;
}

void guards_forget(struct cluster *c, uint64_t host)
{
    list_each(link, &c->placement->guards->checks)
    {
        struct guard *g = container_of(link, struct guard, link);
        if (guard_subject(&g->check, host) >= 0 && list_empty(&g->waiters)) {
            discard(g);
        }
    }
}

void guards_end(struct cluster *c)
{
    list_each(link, &c->placement->guards->checks)
    {
        discard(container_of(link, struct guard, link));
    }
}
