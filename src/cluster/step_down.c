/* Before this process stops, it gives the admin endpoint and the leadership to other hosts, so that
 * clients and changes need not wait until its lease and its term end by themselves. Each step has a
 * deadline of its own, and the callback comes also when a step fails. One of two hosts also gives
 * its vote away, after the other one has got its own back (members/pair.c).
 *
 * First of all, while the cluster still has this host's vote, the stop is recorded for the imports
 * that run here, so that it does not count as a crash (imports.c). */
#include <stdlib.h>

#include "cluster/calls.h"
#include "cluster/events.h"
#include "cluster/imports.h"
#include "cluster/internal.h"
#include "cluster/lease.h"
#include "cluster/members/pair.h"
#include "cluster/moves.h"
#include "cluster/report.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

enum { WAIT_MS = 5000, LOOK_MS = 20 };

struct step_down {
    struct cluster *c;
    struct timer timer;
    void (*cb)(void *arg);
    void *arg;
    /* what it waits for at present, until when, and the step after that */
    bool (*waits)(struct cluster *c);
    uint64_t until_ms;
    void (*next)(struct step_down *d);
};

static void on_timer(struct timer *t)
{
    struct step_down *d = container_of(t, struct step_down, timer);
    if (d->waits(d->c) && cluster_now(d->c) < d->until_ms) {
        timer_start(&d->timer, LOOK_MS);
    } else {
        d->next(d);
    }
}

static void wait_while(struct step_down *d, bool (*waits)(struct cluster *c),
                       void (*next)(struct step_down *d))
{
    d->waits = waits;
    d->next = next;
    d->until_ms = cluster_now(d->c) + WAIT_MS;
    timer_start(&d->timer, 1);
}

static void step_down_end(struct step_down *d)
{
    void (*cb)(void *) = d->cb;
    void *arg = d->arg;
    struct cluster *c = d->c;
    free(d);
    cb(arg);
    cluster_unpend(c);
}

static void on_transferred(void *arg, int status)
{
    (void)status;
    struct step_down *d = arg;
    if (pair_awaits_handover(d->c)) {
        wait_while(d, pair_awaits_handover, step_down_end);
    } else {
        step_down_end(d);
    }
}

static void give_leadership(struct step_down *d)
{
    if (!d->c->leader ||
        consensus_transfer(d->c->o.consensus, moves_next_leader(d->c), on_transferred, d) != 0) {
        wait_while(d, pair_awaits_handover, step_down_end); /* never inside the call */
    }
}

/* The admin endpoint is first, so that the catalog names another host at once. Leadership
 * follows. */
static void on_endpoint_moved(struct cluster_op *op, int status, json_t *result,
                              const struct err *err)
{
    struct step_down *d = op->arg;
    (void)result;
    if (status != 0) {
        log_warn("cluster", "endpoint not handed over: %s", err->msg);
    }
    give_leadership(d);
}

static void give_endpoint(struct step_down *d)
{
    struct cluster *c = d->c;
    if (!lease_held(c)) {
        give_leadership(d);
        return;
    }
    struct cluster_op *op = tsr_need(calloc(1, sizeof(*op)));
    op->c = c;
    op->args = tsr_need(json_pack("{s:b}", "stops", true));
    op->from = c->o.self;
    op->done = on_endpoint_moved;
    op->arg = d;
    calls_start(op, "endpoint.move", true);
}

static void give_roles(struct step_down *d)
{
    if (pair_awaits_return(d->c)) {
        wait_while(d, pair_awaits_return, give_endpoint);
    } else {
        give_endpoint(d);
    }
}

void cluster_step_down(struct cluster *c, void (*cb)(void *arg), void *arg)
{
    struct step_down *d = tsr_need(calloc(1, sizeof(*d)));
    c->stopping = true;
    report_send(c); /* the others shall not count on this host for another moment */
    events_flush(c);
    cluster_pend(c);
    d->c = c;
    d->cb = cb;
    d->arg = arg;
    timer_init(&d->timer, c->o.loop, on_timer);
    if (imports_record_stop(c)) {
        wait_while(d, imports_record_stop, give_roles);
    } else {
        give_roles(d);
    }
}
