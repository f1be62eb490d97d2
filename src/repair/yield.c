/* Drains and rebalances yield to downloads: they work during a part of each period, and pause for
 * the rest. Unlike a limit in bytes, that share suits any disk and any network. The periods follow
 * the wall clock, so that the hosts which copy and those which verify pause together. */
#include "repair/private.h"

enum { PERIOD_MS = 2500, WORK_MS = 600 };

void replicator_set_yielding(struct replicator *r, bool yielding, unsigned replicas)
{
    r->replicas = replicas;
    r->yielding = yielding;
}

/* Nothing pauses if an operator has set a rate, or while a replica is really lacking. Such an
 * urgent job may need the room that a drop would free. */
uint64_t replicator_pause_ms(struct replicator *r)
{
    if (!r->yielding || r->rate > 0 || !queue_has_only_moves(r)) {
        return 0;
    }
    uint64_t phase_ms = (uint64_t)loop_wall_us(r->ctx->loop) / 1000 % PERIOD_MS;
    return phase_ms < WORK_MS ? 0 : PERIOD_MS - phase_ms;
}
