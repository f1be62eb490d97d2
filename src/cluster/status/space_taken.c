/* Each host keeps its last count (space_count.h) in memory. When the log has grown, it looks at the
 * records again, and counts the data that has changed. Between two counts it pauses in proportion
 * to their work, so the figures of a large library lag. A small one is counted so quickly that a
 * request can wait for it. */
#include "cluster/status/space_taken.h"

#include <stdlib.h>

#include "cluster/status/private.h"
#include "cluster/status/space_count.h"
#include "cluster/status/status.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum {
    PAUSE_MIN_MS = 2000,
    PAUSE_MAX_MS = 5 * 60 * 1000,
    RETRY_MAX_MS = 15 * 60 * 1000,
    PAUSE_PER_WAIT = 10, /* a count takes less than a tenth of the pause that it earns */
    STATUS_WAIT_MS = 200,
    SHOW_WAIT_MS = 3000,
    PREVIEW_MS = 4700, /* the command gives up after five seconds */
    PREVIEWS_MAX = 2,  /* at a time, because of their memory */
};

/* A request that waits for a count. */
struct waiter {
    struct waiter *next;
    struct timer timer;
    struct cluster_op *op;
    void (*answer)(struct cluster_op *op);
    uint64_t index; /* of the log when it came */
};

struct space_taken {
    json_t *result;                     /* NULL: no count has succeeded yet */
    uint64_t begun_index, result_index; /* of the log when the last count began, and the result's */
    bool counting;
    uint64_t began_ms, ended_ms, pause_ms;
    uint64_t retry_ms; /* the pause after a count that could not see everything; otherwise 0 */
    struct waiter *waiters;
    unsigned previews;
};

struct space_taken *space_taken_new(void)
{
    struct space_taken *taken = tsr_need(calloc(1, sizeof(*taken)));
    return taken;
}

void space_taken_free(struct space_taken *taken)
{
    tsr_assert(!taken->counting && taken->waiters == NULL);
    json_decref(taken->result);
    free(taken);
}

/* --- counting ------------------------------------------------------------------------------- */

static void begin_count(struct cluster *c);

static uint64_t between(uint64_t low, uint64_t value, uint64_t high)
{
    if (value < low) {
        return low;
    }
    return value < high ? value : high;
}

static void counted(struct cluster *c, void *arg, json_t *result)
{
    struct space_taken *t = arg;
    t->counting = false;
    t->ended_ms = cluster_now(c);
    if (result != NULL) {
        /* A count that has found nothing new is cheap, and says little about the next one. */
        bool same = json_equal(json_obj(result, "all"), json_obj(t->result, "all")) != 0;
        t->pause_ms = between(same ? t->pause_ms : 0, (uint64_t)json_int(result, "pause_ms", 0),
                              PAUSE_MAX_MS);
        json_decref(t->result);
        t->result = json_incref(result);
        t->result_index = t->begun_index;
    }
    bool again = result == NULL || json_bool(result, "provisional", false);
    again =
        again && t->retry_ms < RETRY_MAX_MS; /* a lasting loss must not keep an idle host busy */
    t->retry_ms = again ? between(PAUSE_MIN_MS + t->pause_ms, 2 * t->retry_ms, RETRY_MAX_MS) : 0;
    bool awaited = false;
    for (struct waiter *w = t->waiters; w != NULL; w = w->next) {
        if (w->index <= t->begun_index || c->closing) {
            timer_start(&w->timer, 0);
        } else {
            awaited = true;
        }
    }
    if (awaited) {
        begin_count(c);
    }
}

static void begin_count(struct cluster *c)
{
    struct space_taken *t = c->status->space_taken;
    tsr_assert(!t->counting);
    t->counting = true;
    t->begun_index = consensus_applied(c->o.consensus);
    t->began_ms = cluster_now(c);
    space_count_start(c, (struct space_question){.previous = t->result, .cb = counted, .arg = t});
}

void space_taken_tick(struct cluster *c)
{
    const struct space_taken *t = c->status->space_taken;
    uint64_t paused_ms = cluster_now(c) - t->ended_ms;
    bool due = consensus_applied(c->o.consensus) != t->begun_index
                   ? paused_ms >= PAUSE_MIN_MS + t->pause_ms
                   : t->retry_ms != 0 && paused_ms >= t->retry_ms;
    if (due && !t->counting) {
        begin_count(c);
    }
}

/* --- showing -------------------------------------------------------------------------------- */

static void end_wait(struct timer *timer)
{
    struct waiter *w = container_of(timer, struct waiter, timer);
    struct waiter **link = &w->op->c->status->space_taken->waiters;
    while (*link != w) {
        link = &(*link)->next;
    }
    *link = w->next;
    w->answer(w->op);
    free(w);
}

/* Calls @answer when the count is current, or at once if that would take more than @wait_ms. */
static void await_count(struct cluster_op *op, uint64_t wait_ms,
                        void (*answer)(struct cluster_op *op))
{
    struct cluster *c = op->c;
    struct space_taken *t = c->status->space_taken;
    bool slow = t->pause_ms > wait_ms * PAUSE_PER_WAIT ||
                (t->counting && cluster_now(c) - t->began_ms > wait_ms);
    if (t->result_index == consensus_applied(c->o.consensus) || slow || c->closing) {
        answer(op);
        return;
    }
    struct waiter *w = tsr_need(calloc(1, sizeof(*w)));
    *w = (struct waiter){
        .next = t->waiters, .op = op, .answer = answer, .index = consensus_applied(c->o.consensus)};
    t->waiters = w;
    timer_init(&w->timer, c->o.loop, end_wait);
    timer_start(&w->timer, wait_ms);
    if (!t->counting) {
        begin_count(c);
    }
}

static json_t *bytes_by_name(json_t *figures)
{
    json_t *out = json_object(), *figure;
    const char *name;
    json_object_foreach(figures, name, figure)
    {
        (void)json_object_set(out, name, json_object_get(figure, "bytes"));
    }
    return out;
}

void space_taken_render(struct cluster *c, json_t *out)
{
    const json_t *result = c->status->space_taken->result;
    int64_t bytes = json_int(json_obj(result, "all"), "bytes", -1);
    if (bytes >= 0) {
        (void)json_set_int(out, "taken_bytes", bytes);
    }
    (void)json_object_set_new(out, "taken_by_host", bytes_by_name(json_obj(result, "hosts")));
}

void space_taken_op_status(struct cluster_op *op)
{
    if (json_bool(op->args, "await_count", false)) {
        await_count(op, STATUS_WAIT_MS, status_op);
    } else {
        status_op(op);
    }
}

static void show(struct cluster_op *op)
{
    const struct space_taken *t = op->c->status->space_taken;
    json_t *out =
        json_pack("{s:b,s:o}", "current",
                  t->result != NULL && t->result_index == consensus_applied(op->c->o.consensus),
                  "taken_by_project", bytes_by_name(json_obj(t->result, "projects")));
    space_taken_render(op->c, out);
    op_done(op, 0, out, NULL);
}

void space_taken_op_show(struct cluster_op *op)
{
    await_count(op, SHOW_WAIT_MS, show);
}

/* --- what a deletion frees ------------------------------------------------------------------ */

struct preview {
    struct timer timer;    /* a slow disk or host can hold a step beyond the limit */
    struct cluster_op *op; /* NULL: it was answered */
};

static void answer_preview(struct cluster_op *op, const json_t *result)
{
    op_done(op, 0,
            json_pack("{s:O?}", "freed_bytes", json_object_get(json_obj(result, "all"), "bytes")),
            NULL);
}

static void preview_late(struct timer *timer)
{
    struct preview *p = container_of(timer, struct preview, timer);
    answer_preview(p->op, NULL);
    p->op = NULL;
}

static void previewed(struct cluster *c, void *arg, json_t *result)
{
    struct preview *p = arg;
    c->status->space_taken->previews--;
    timer_stop(&p->timer);
    if (p->op != NULL) {
        answer_preview(p->op, result);
    }
    free(p);
}

void space_taken_op_preview(struct cluster_op *op)
{
    struct cluster *c = op->c;
    if (c->status->space_taken->previews == PREVIEWS_MAX || c->closing) {
        answer_preview(op, NULL);
        return;
    }
    struct preview *p = tsr_need(calloc(1, sizeof(*p)));
    c->status->space_taken->previews++;
    p->op = op;
    timer_init(&p->timer, c->o.loop, preview_late);
    timer_start(&p->timer, PREVIEW_MS);
    space_count_start(c, (struct space_question){.selection = json_obj(op->args, "images"),
                                                 .until_ms = cluster_now(c) + PREVIEW_MS,
                                                 .cb = previewed,
                                                 .arg = p});
}
