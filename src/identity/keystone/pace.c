/* How many tokens are checked at once, and which checks are refused at once.
 *
 * If more new tokens arrive than Keystone can check, a plain queue grows until each check begins
 * just before its deadline, and none is served. So a check that would have to wait is admitted only
 * if it can end in time, judged by how long the last answers took.
 *
 * Keystone may also queue the calls itself, and goes on working on those that were given up. That
 * shows as slow answers and then time-outs. The host then makes fewer calls at once, until the
 * answers are quick again. */
#include "identity/keystone/internal.h"

enum { WINDOW_MIN = 4, SMOOTHING = 4 };

static bool has_answered_lately(const struct keystone_pace *p, uint64_t now_ms)
{
    return p->usual_ms > 0 && now_ms < p->answered_ms + p->timeout_ms;
}

uint64_t keystone_pace_usual_ms(const struct keystone_pace *p, uint64_t now_ms)
{
    return has_answered_lately(p, now_ms) ? p->usual_ms : 0;
}

bool keystone_pace_admits(const struct keystone_pace *p, size_t ahead, uint64_t now_ms)
{
    uint64_t rounds = ahead / p->window + 1;
    uint64_t reserve_ms = p->timeout_ms / 10; /* answers vary */
    return rounds == 1 || rounds * keystone_pace_usual_ms(p, now_ms) + reserve_ms <= p->timeout_ms;
}

void keystone_pace_answered(struct keystone_pace *p, uint64_t took_ms, uint64_t now_ms)
{
    uint64_t before_ms = has_answered_lately(p, now_ms) ? p->usual_ms : took_ms;
    p->usual_ms = (before_ms * (SMOOTHING - 1) + took_ms) / SMOOTHING + 1;
    p->answered_ms = now_ms;
    p->window += p->window < p->threads && took_ms < p->timeout_ms / 3;
}

bool keystone_pace_timed_out(struct keystone_pace *p, bool waited, uint64_t now_ms)
{
    bool queues_there = keystone_pace_usual_ms(p, now_ms) > p->timeout_ms / 2;
    if (queues_there && p->window > WINDOW_MIN) {
        p->window = p->window / 2 > WINDOW_MIN ? p->window / 2 : WINDOW_MIN;
    }
    return queues_there || (waited && has_answered_lately(p, now_ms));
}
