/* The queue of look-ups: which one is next, and how many run at once. Nothing here refuses one. A
 * look-up stays in the queue until it begins, or until its deadline has passed.
 *
 * If more new tokens arrive than Keystone can check, a plain queue grows until each look-up begins
 * just before its deadline, and none is served. Serving the newest first would avoid that, but it
 * starves the others behind clients that keep the queue filled, although there is time for all. So
 * the oldest look-up goes first among those that have more time left than the last answer took. The
 * newest one goes if none has, or if a call has failed since, because Keystone may then have become
 * slower. An answer of unusual length thus only changes the order, and only until the next one.
 *
 * Keystone may also queue the calls itself, and goes on working on those that were given up. That
 * shows as slow answers and then time-outs. The host then makes fewer calls at once, until the
 * answers are quick again, or until it has been idle for one time-out. */
#include "identity/keystone/internal.h"

#include "tessera/base/assert.h"

enum { WINDOW_MIN = 4 };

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

static struct keystone_turn *choose(struct keystone_pace *p, uint64_t now_ms)
{
    /* A window that grows may double while a call runs, and so may the queue in Keystone. */
    uint64_t growth = p->window < p->threads ? 2 : 1;
    uint64_t needed_ms = growth * p->answer_ms + p->timeout_ms / 10; /* answers vary */
    struct keystone_turn *newest = NULL;
    list_each(node, &p->queue)
    {
        struct keystone_turn *turn = container_of(node, struct keystone_turn, link);
        if (!p->has_failed && turn->deadline_ms >= now_ms + needed_ms) {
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
    struct keystone_turn *turn = p->running < p->window ? choose(p, now_ms) : NULL;
    if (turn != NULL) {
        list_remove(&turn->link);
        turn->began_ms = now_ms;
        p->running++;
    }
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
    if (overtaken || took_ms < p->answer_ms) {
        return;
    }
    p->has_failed = true;
    if (answers_slowly(p, now_ms) && p->window > WINDOW_MIN) {
        p->window = p->window / 2 > WINDOW_MIN ? p->window / 2 : WINDOW_MIN;
    }
}

void keystone_pace_ended(struct keystone_pace *p, const struct keystone_turn *turn, bool answered,
                         uint64_t now_ms)
{
    tsr_assert(p->running > 0);
    p->running--;
    p->ended_ms = now_ms;
    if (!answered) {
        note_failure(p, turn, now_ms);
        return;
    }
    p->has_failed = false;
    p->answer_ms = now_ms - turn->began_ms;
    p->answered_ms = now_ms;
    if (p->window < p->threads && p->answer_ms < p->timeout_ms / 3) {
        p->window++;
    }
}
