/* A dead host must not slow down every upload. So if the cluster believes that a host is down, and
 * it has just failed to answer, it is asked again but awaited only briefly. The ping outlives
 * the probe, and a late answer gives the host its full time in the next one.
 *
 * The same holds for a host that uploads skip. Either may be away only because its link loses large
 * packets, so their pings have a body. */
#include <stdlib.h>

#include "image/upload/pipeline_private.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/cluster.h"
#include "tessera/peer/delivered.h"

enum {
    ANSWER_MS = 1500, /* a broken connection is opened again within a second */
    BRIEF_MS = 100,
    REMEMBERED_MS = 60 * 1000,
    PAUSED_MS = 500, /* a timeout that comes this late shows that this process did not run */
};

struct ping {
    struct peer_call call;
    struct host_probe *probe;
    uint64_t asked_ms;
    bool brief, open, answered;
};

struct host_probe {
    struct image_ctx *ctx;
    struct timer timer;           /* runs while brief pings are awaited */
    void (*on_change)(void *arg); /* NULL: ended */
    void *arg;
    size_t count, open;
    struct ping pings[];
};

static void ask(struct ping *ping)
{
    ping->asked_ms = loop_now_ms(ping->probe->ctx->loop);
    peer_call_start(ping->probe->ctx->replica->peers, &ping->call);
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct ping *ping = call->arg;
    struct host_probe *p = ping->probe;
    (void)head;
    (void)body;
    tsr_assert(ping->open && p->open > 0); /* so the probe has not been freed */
    if (status != TSR_ECANCELED) {
        uint64_t now = loop_now_ms(p->ctx->loop);
        if (status != 0 && p->on_change != NULL && now - ping->asked_ms > ANSWER_MS + PAUSED_MS) {
            ask(ping);
            return;
        }
        cluster_unanswered_set(p->ctx->load, call->host_id, status == 0 ? 0 : now);
    }
    ping->open = false;
    ping->answered = status == 0;
    p->open--;
    if (p->on_change != NULL) {
        p->on_change(p->arg);
    } else if (p->open == 0) {
        free(p);
    }
}

static void on_brief_timer(struct timer *timer)
{
    struct host_probe *p = container_of(timer, struct host_probe, timer);
    tsr_assert(p->on_change != NULL); /* the end stops the timer */
    p->on_change(p->arg);
}

struct host_probe *host_probe_start(struct image_ctx *ctx, const struct placement_host *hosts,
                                    size_t count, void (*on_change)(void *arg), void *arg)
{
    struct host_probe *p = tsr_need(calloc(1, sizeof(*p) + count * sizeof(p->pings[0])));
    *p = (struct host_probe){
        .ctx = ctx, .on_change = on_change, .arg = arg, .count = count, .open = count};
    timer_init(&p->timer, ctx->loop, on_brief_timer);
    timer_start(&p->timer, BRIEF_MS);
    for (size_t i = 0; i < count; i++) {
        struct ping *ping = &p->pings[i];
        uint64_t missed_ms = cluster_unanswered_ms(ctx->load, hosts[i].id);
        bool away = (fitness_flaws(&hosts[i]) & (FLAW_DOWN | FLAW_SKIPPED)) != 0;
        ping->probe = p;
        ping->open = true;
        ping->brief = away && missed_ms != 0 && loop_now_ms(ctx->loop) < missed_ms + REMEMBERED_MS;
        ping->call =
            (struct peer_call){.host_id = hosts[i].id,
                               .type = PEER_PING,
                               .body = away ? peer_delivered_sample() : (struct peer_bytes){0},
                               .timeout_ms = ANSWER_MS,
                               .cb = answered,
                               .arg = ping};
        if (hosts[i].id != ctx->self) {
            ask(ping);
            continue;
        }
        ping->open = false;
        ping->answered = true;
        p->open--;
    }
    if (p->open == 0) {
        timer_start(&p->timer, 0);
    }
    return p;
}

uint64_t host_probe_next(struct host_probe *p)
{
    for (size_t i = 0; i < p->count; i++) {
        if (p->pings[i].answered) {
            p->pings[i].answered = false;
            return p->pings[i].call.host_id;
        }
    }
    return 0;
}

bool host_probe_waits(const struct host_probe *p)
{
    for (size_t i = 0; i < p->count; i++) {
        if (p->pings[i].open && (!p->pings[i].brief || timer_running(&p->timer))) {
            return true;
        }
    }
    return false;
}

void host_probe_end(struct host_probe *p)
{
    if (p == NULL) {
        return;
    }
    timer_stop(&p->timer);
    p->on_change = NULL;
    if (p->open == 0) {
        free(p);
    }
}
