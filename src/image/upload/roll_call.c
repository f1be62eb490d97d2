/* A dead host must not slow down every upload. So if the cluster believes that a host is down, and
 * it has just failed to answer, it is asked again but awaited only briefly. The question outlives
 * the roll call, and a late answer gives the host its full time in the next one. */
#include "image/upload/roll_call.h"

#include <stdlib.h>

#include "tessera/base/need.h"
#include "tessera/cluster/unanswered.h"

enum {
    ANSWER_MS = 1500, /* a broken connection is opened again within a second */
    BRIEF_MS = 100,
    REMEMBERED_MS = 60 * 1000,
    PAUSED_MS = 500, /* a timeout that comes this late shows that this process did not run */
};

struct question {
    struct peer_call call;
    struct roll_call *r;
    uint64_t asked_ms;
    bool brief, awaited, answered;
};

struct roll_call {
    struct image_ctx *ctx;
    struct timer timer;
    void (*on_change)(void *arg); /* NULL: ended */
    void *arg;
    size_t count, open;
    struct question questions[];
};

static void ask(struct question *q)
{
    q->asked_ms = loop_now_ms(q->r->ctx->loop);
    peer_call_start(q->r->ctx->replica->peers, &q->call);
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct question *q = call->arg;
    struct roll_call *r = q->r;
    (void)head;
    (void)body;
    if (status != TSR_ECANCELED) {
        uint64_t now = loop_now_ms(r->ctx->loop);
        if (status != 0 && r->on_change != NULL && now - q->asked_ms > ANSWER_MS + PAUSED_MS) {
            ask(q);
            return;
        }
        cluster_unanswered_set(r->ctx->load, call->host_id, status == 0 ? 0 : now);
    }
    q->awaited = false;
    q->answered = status == 0;
    r->open--;
    if (r->on_change != NULL) {
        r->on_change(r->arg);
    } else if (r->open == 0) {
        free(r);
    }
}

static void on_brief_timer(struct timer *timer)
{
    struct roll_call *r = container_of(timer, struct roll_call, timer);
    for (size_t i = 0; i < r->count; i++) {
        r->questions[i].awaited = r->questions[i].awaited && !r->questions[i].brief;
    }
    r->on_change(r->arg);
}

struct roll_call *roll_call_start(struct image_ctx *ctx, const struct placement_host *hosts,
                                  size_t count, void (*on_change)(void *arg), void *arg)
{
    struct roll_call *r = tsr_need(calloc(1, sizeof(*r) + count * sizeof(r->questions[0])));
    r->ctx = ctx;
    r->on_change = on_change;
    r->arg = arg;
    r->count = r->open = count;
    timer_init(&r->timer, ctx->loop, on_brief_timer);
    timer_start(&r->timer, BRIEF_MS);
    for (size_t i = 0; i < count; i++) {
        struct question *q = &r->questions[i];
        uint64_t missed_ms = cluster_unanswered_ms(ctx->load, hosts[i].id);
        q->r = r;
        q->awaited = true;
        q->brief =
            !hosts[i].up && missed_ms != 0 && loop_now_ms(ctx->loop) < missed_ms + REMEMBERED_MS;
        q->call = (struct peer_call){.host_id = hosts[i].id,
                                     .type = PEER_PING,
                                     .timeout_ms = ANSWER_MS,
                                     .cb = answered,
                                     .arg = q};
        ask(q);
    }
    return r;
}

uint64_t roll_call_next(struct roll_call *r)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->questions[i].answered) {
            r->questions[i].answered = false;
            return r->questions[i].call.host_id;
        }
    }
    return 0;
}

bool roll_call_waits(const struct roll_call *r)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->questions[i].awaited) {
            return true;
        }
    }
    return false;
}

void roll_call_end(struct roll_call *r)
{
    if (r == NULL) {
        return;
    }
    timer_stop(&r->timer);
    r->on_change = NULL;
    if (r->open == 0) {
        free(r);
    }
}
