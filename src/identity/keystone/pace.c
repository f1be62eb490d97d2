/* The queue of look-ups: which one is next, and how many run at once. Nothing here refuses one. A
 * look-up stays in the queue until it begins, or until its deadline has passed.
 *
 * If more new tokens arrive than Keystone can check, a plain queue grows until each look-up begins
 * just before its deadline, and none is served. Serving the newest first would avoid that, but it
 * starves the others behind clients that keep the queue filled, although there is time for all. So
 * the oldest look-up goes first among those that have more time left than the last answer took. The
 * newest one goes if none has. An answer of unusual length thus only changes the order.
 *
 * A call that gets no answer has two possible causes. If only its token hangs, as when one
 * directory of users is down, the order must stay: a hanging token that begins early holds its
 * thread for a whole time-out. If Keystone has become slower, calls need more time, and the newest
 * look-ups have the most. So after a failure one call at a time is a sample, which takes the newest
 * look-up. All calls do so if Keystone seems stalled, because many short calls would fill its own
 * queue. It is not stalled while it answers other calls quickly, or the probe (probe.c). If it does
 * not answer the probe at all, only a few calls run, so that it has little to catch up on.
 *
 * Keystone may also queue the calls itself, and goes on working on those that were given up. That
 * shows as slow answers and then time-outs. The host then makes fewer calls at once, until the
 * answers are quick again, or until it has been idle for one time-out. */
#include "identity/keystone/internal.h"

#include "tessera/base/assert.h"

enum {
    WINDOW_MIN = 4,
    SILENT_PART = 4,     /* one thread in so many is used while Keystone answers nothing */
    HANGING_ANSWERS = 2, /* a token hangs if its call has outlasted so many answers to others */
};

void keystone_pace_init(struct keystone_pace *p, uint64_t timeout_ms, size_t threads)
{
    *p = (struct keystone_pace){.timeout_ms = timeout_ms, .threads = threads, .window = threads};
    list_init(&p->queue);
}

void keystone_pace_add(struct keystone_pace *p, struct keystone_turn *turn, uint64_t now_ms)
{
    if (p->running == 0 && now_ms >= p->ended_ms + p->timeout_ms) {
        p->window = p->threads;
    }
    turn->deadline_ms = now_ms + p->timeout_ms;
    turn->waited = p->running >= p->window;
    list_push(&p->queue, &turn->link);
}

static void keep_order(struct keystone_pace *p, uint64_t until_ms)
{
    p->in_order_until_ms = until_ms > p->in_order_until_ms ? until_ms : p->in_order_until_ms;
}

static bool seems_stalled(const struct keystone_pace *p, uint64_t now_ms)
{
    return p->has_failed && now_ms >= p->in_order_until_ms;
}

/* Within the last time-out, calls have failed, and neither a call nor the probe got an answer. */
static bool is_silent(const struct keystone_pace *p, uint64_t now_ms)
{
    return seems_stalled(p, now_ms) && now_ms < p->ended_ms + p->timeout_ms &&
           !keystone_pace_has_answered_lately(p, now_ms) && now_ms >= p->probed_until_ms;
}

static bool may_call(const struct keystone_pace *p, uint64_t now_ms)
{
    return p->running < p->window &&
           (!is_silent(p, now_ms) || p->running * SILENT_PART < p->threads);
}

static uint64_t time_needed(const struct keystone_pace *p)
{
    /* A window that grows may double while a call runs, and so may the queue in Keystone. */
    uint64_t growth = p->window < p->threads ? 2 : 1;
    /* Answers vary. A larger reserve than they need would skip good tokens among hanging ones. */
    uint64_t reserve_ms = p->slowest_ms < p->timeout_ms / 10 ? p->slowest_ms : p->timeout_ms / 10;
    return growth * p->answer_ms + reserve_ms;
}

static struct keystone_turn *choose(struct keystone_pace *p, bool newest_first, uint64_t now_ms)
{
    uint64_t needed_ms = time_needed(p);
    struct keystone_turn *newest = NULL;
    list_each(node, &p->queue)
    {
        struct keystone_turn *turn = container_of(node, struct keystone_turn, link);
        if (!newest_first && turn->deadline_ms > now_ms + needed_ms) {
            return turn;
        }
        if (turn->deadline_ms > (newest != NULL ? newest->deadline_ms : now_ms)) {
            newest = turn;
        }
    }
    return newest;
}

struct keystone_turn *keystone_pace_next(struct keystone_pace *p, uint64_t now_ms)
{
    if (!may_call(p, now_ms)) {
        return NULL;
    }
    bool is_sample = p->needs_sample && p->sample == NULL;
    struct keystone_turn *turn = choose(p, is_sample || seems_stalled(p, now_ms), now_ms);
    if (turn == NULL) {
        return NULL;
    }
    if (is_sample) {
        p->sample = turn;
        p->needs_sample = false;
    }
    list_remove(&turn->link);
    turn->began_ms = now_ms;
    p->running++;
    return turn;
}

bool keystone_pace_has_answered_lately(const struct keystone_pace *p, uint64_t now_ms)
{
    return p->answered_ms != 0 && now_ms < p->answered_ms + p->timeout_ms;
}

static bool answers_slowly(const struct keystone_pace *p, uint64_t now_ms)
{
    return keystone_pace_has_answered_lately(p, now_ms) && p->answer_ms > p->timeout_ms / 2;
}

bool keystone_pace_is_overload(const struct keystone_pace *p, bool waited, uint64_t now_ms)
{
    return answers_slowly(p, now_ms) || (waited && keystone_pace_has_answered_lately(p, now_ms));
}

/* A failure says nothing about Keystone's speed if the call had less time than an answer takes. Nor
 * does it if a later call was answered meanwhile, as when only one directory of users hangs. */
static void note_failure(struct keystone_pace *p, const struct keystone_turn *turn, uint64_t now_ms)
{
    uint64_t took_ms = now_ms - turn->began_ms;
    bool overtaken = p->answered_ms - p->answer_ms > turn->began_ms;
    p->needs_sample = true;
    if (overtaken && took_ms > HANGING_ANSWERS * p->slowest_ms) {
        keep_order(p, now_ms + p->timeout_ms);
    }
    if (overtaken || took_ms < p->answer_ms) {
        return;
    }
    p->has_failed = true;
    if (answers_slowly(p, now_ms) && p->window > WINDOW_MIN) {
        p->window = p->window / 2 > WINDOW_MIN ? p->window / 2 : WINDOW_MIN;
    }
}

void keystone_pace_probed(struct keystone_pace *p, uint64_t began_ms, uint64_t now_ms)
{
    p->probed_until_ms = now_ms + p->timeout_ms;
    if (p->has_failed && now_ms - began_ms < p->timeout_ms / 10) {
        keep_order(p, now_ms + p->timeout_ms);
    }
}

void keystone_pace_ended(struct keystone_pace *p, const struct keystone_turn *turn, bool answered,
                         uint64_t now_ms)
{
    tsr_assert(p->running > 0);
    p->running--;
    p->ended_ms = now_ms;
    if (p->sample == turn) {
        p->sample = NULL;
    }
    if (!answered) {
        note_failure(p, turn, now_ms);
        return;
    }
    p->has_failed = false;
    p->answer_ms = now_ms - turn->began_ms;
    p->answered_ms = now_ms;
    if (p->answer_ms >= p->slowest_ms || now_ms >= p->slowest_until_ms) {
        p->slowest_ms = p->answer_ms;
        p->slowest_until_ms = now_ms + p->timeout_ms;
    }
    if (p->window < p->threads && p->answer_ms < p->timeout_ms / 3) {
        p->window++;
    }
}
