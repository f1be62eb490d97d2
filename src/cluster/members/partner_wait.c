/* A voter of two hosts must leave its vote and its only copies to the other one, or that one can
 * accept no changes until it returns. But the other host may have started a moment ago, or its link
 * may be blinking. Silence therefore does not show that it is off, and this host waits for it. It
 * does so before it gives up any role, so it serves clients as usual meanwhile.
 *
 * Only a refused connection shows that the other host does not run. Calls fail in the same way when
 * an attempt to connect gets no answer. But such an attempt takes three seconds, and a refused one
 * is repeated within one (peer/channel.c). So two failed pings in a row are refusals, if neither
 * has timed out. */
#include "tessera/cluster/partner_wait.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair_private.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/contact.h"
#include "tessera/consensus/timing.h"

enum {
    SILENCE_MS = 5000,
    /* A link that returns within that time is noticed when TCP or a ping next tries it. */
    WAIT_MS = SILENCE_MS + 1000,
    PING_MS = 1250,
    REFUSALS = 2,
    LOOK_MS = 10,
};

struct partner_wait {
    struct cluster *c;
    struct timer timer;
    uint64_t until_ms;
    void (*cb)(void *arg);
    void *arg;
};

static void pinged(struct cluster *c, void *arg, int status, json_t *result)
{
    struct partner_search *s = &c->pair->search;
    (void)arg, (void)result;
    s->pinging = false;
    s->answers = status == 0;
    s->refusals = status == TSR_ECONNECT ? s->refusals + 1 : 0;
}

static bool is_heard(struct pair *p)
{
    uint64_t within_ms = timing_ms(TIMING_JUST_HEARD, p->c->o.election_ms);
    return consensus_hears(p->c->o.consensus, p->now.other, within_ms);
}

bool partner_wait_may_run(struct cluster *c)
{
    struct pair *p = c->pair;
    bool given_up =
        p->search.given_up_ms != 0 || p->search.refusals >= REFUSALS || p->now.superseded_by != 0;
    if (!given_up && !p->search.pinging) {
        p->search.pinging = true;
        cluster_peer(c, raft_id_host(p->now.other), PEER_PING, json_object(), PING_MS, pinged,
                     NULL);
    }
    return !given_up || is_heard(p);
}

/* A witness alone would serve nobody, so it gets no vote. If the record cannot be read, it may be
 * that of an image host. */
static bool may_need_partner(struct pair *p, bool *is_up_out)
{
    json_auto_t *record = NULL;
    *is_up_out = true;
    if (p->now.other == 0 || !p->now.votes || p->now.stopped) {
        return false;
    }
    if (hosts_read_one(p->c, raft_id_host(p->now.other), &record) != 0) {
        return true;
    }
    struct host other = host_decode(record);
    *is_up_out = other.state == HOST_UP;
    return other.role == HOST_IMAGE && other.state != HOST_LEFT;
}

/* What this host has heard before the stop may be older than the silence, so a new ping must have
 * been answered. */
static bool is_awaited(struct cluster *c)
{
    struct pair *p = pair_refresh(c);
    bool is_up = false;
    if (c->closing || !may_need_partner(p, &is_up)) {
        return false;
    }
    bool reports = !c->leader || (is_up && health_fresh(c, raft_id_host(p->now.other)));
    bool works = p->search.answers && is_heard(p) && p->now.leader != 0 && reports;
    /* A survivor has no quorum to leave, and its restart shall be short. */
    bool long_gone = p->now.other_votes && cluster_now(c) - p->led_ms >= WAIT_MS;
    return !works && !long_gone && partner_wait_may_run(c);
}

static void on_look(struct timer *timer)
{
    struct partner_wait *w = container_of(timer, struct partner_wait, timer);
    struct cluster *c = w->c;
    struct partner_search *s = &c->pair->search;
    bool awaited = is_awaited(c);
    if (awaited && cluster_now(c) < w->until_ms) {
        timer_start(&w->timer, LOOK_MS);
        return;
    }
    if (awaited) {
        log_warn("cluster", "this host stops, although it has no contact with the other one");
    }
    s->given_up_ms = awaited || s->refusals >= REFUSALS ? cluster_now(c) : 0;
    w->cb(w->arg);
    free(w);
    cluster_unpend(c);
}

void partner_wait_start(struct cluster *c, void (*cb)(void *arg), void *arg)
{
    struct partner_search *s = &c->pair->search;
    bool just_waited = s->given_up_ms != 0 && cluster_now(c) - s->given_up_ms < WAIT_MS;
    if (!just_waited) {
        *s = (struct partner_search){.pinging = s->pinging};
    }
    if (just_waited || !is_awaited(c)) {
        cb(arg);
        return;
    }
    struct partner_wait *w = tsr_need(malloc(sizeof(*w)));
    *w = (struct partner_wait){.c = c, .until_ms = cluster_now(c) + WAIT_MS, .cb = cb, .arg = arg};
    cluster_pend(c);
    timer_init(&w->timer, c->o.loop, on_look);
    timer_start(&w->timer, LOOK_MS);
}
