#include "tessera/sys/expiry.h"

/* The time of day may run ahead of the monotonic clock by this much between two publications. */
static const int64_t drift_us = 2000000;

static struct expiry_state *state_of(struct loop *loop)
{
    return loop->ops->expiry != NULL ? loop->ops->expiry(loop) : NULL;
}

void expiry_publish(struct loop *loop, const struct time_trust *trust)
{
    struct expiry_state *state = state_of(loop);
    if (state == NULL) {
        return;
    }
    pthread_mutex_lock(&state->lock);
    state->published = true;
    state->published_ns = loop_now_ns(loop);
    state->trust = *trust;
    pthread_mutex_unlock(&state->lock);
}

/* The times run on with the monotonic clock, so a clock that has only just jumped moves none. */
struct time_trust expiry_trust(struct loop *loop)
{
    struct expiry_state *state = state_of(loop);
    int64_t wall_us = loop_wall_us(loop);
    struct time_trust trust = {.now_us = wall_us, .agreed_us = wall_us, .proven_us = wall_us};
    if (state == NULL) {
        return trust;
    }
    pthread_mutex_lock(&state->lock);
    if (state->published) {
        int64_t since_us = (int64_t)((loop_now_ns(loop) - state->published_ns) / 1000);
        trust = state->trust;
        trust.now_us += since_us;
        trust.agreed_us += since_us;
        trust.proven_us += since_us;
        trust.steady_us += since_us;
    }
    pthread_mutex_unlock(&state->lock);
    return trust;
}

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* If this host has run for a thing's whole life without a step of the time, the thing's age is true
 * even if the date is not: it was dated by the same clock, or is older still. */
int64_t expiry_horizon_us(struct loop *loop, int64_t life_us)
{
    struct time_trust trust = expiry_trust(loop);
    int64_t sure_us =
        trust.steady_us >= life_us ? trust.now_us : earlier(trust.proven_us, trust.now_us);
#ifdef TSR_BREAK_CLOCK_DOUBT
    sure_us = loop_wall_us(loop);
#endif
    return earlier(loop_wall_us(loop), sure_us + drift_us);
}

int64_t expiry_misdated_from_us(struct loop *loop, int64_t life_us)
{
    struct time_trust trust = expiry_trust(loop);
    bool sure = !trust.disputed && trust.steady_us > life_us;
    return sure ? trust.now_us + EXPIRY_MARGIN_US : INT64_MAX;
}

bool expiry_is_over(struct loop *loop, int64_t end_us, int64_t life_us)
{
    return end_us <= expiry_horizon_us(loop, life_us) ||
           (end_us != INT64_MAX && end_us - life_us > expiry_misdated_from_us(loop, life_us));
}

bool expiry_in_doubt(struct loop *loop)
{
    struct time_trust trust = expiry_trust(loop);
    int64_t wall_us = loop_wall_us(loop);
    return trust.disputed || expiry_is_future(wall_us, trust.proven_us) ||
           expiry_is_future(trust.now_us, wall_us);
}
