/* A leader whose process was paused for ten seconds has heard from nobody for ten seconds. If it
 * counted that as the others' silence, it would declare them all down and take the admin endpoint
 * from a healthy holder.
 *
 * So the leader measures with a clock of its own, which is in one of two states. It runs while the
 * rounds of duties come on time. It stands still as soon as a round is overdue. When the late round
 * begins, the starting points of all measurements move forward by the delay.
 *
 * Invariant: no measurement includes time in which a round was overdue, so no starting point lies
 * after the beginning of the present round. */
#include "cluster/leading.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/lease.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum { LATE_MS = LEADING_ROUND_MS + 50 }; /* timers are never exact */

struct leading {
    uint64_t since_ms; /* when this host began to lead, moved forward by its pauses */
    uint64_t round_ms; /* when the last round of duties began */
};

struct leading *leading_new(void)
{
    struct leading *leading = tsr_need(calloc(1, sizeof(*leading)));
    return leading;
}

/* The present, without the time for which the next round is overdue. */
static uint64_t counted_now(struct cluster *c)
{
    uint64_t now = cluster_now(c);
#ifndef TSR_BREAK_PAUSED_JUDGE
    if (c->leader && now > c->leading->round_ms + LATE_MS) {
        return c->leading->round_ms + LATE_MS;
    }
#endif
    return now;
}

uint64_t leading_since(struct cluster *c, uint64_t start_ms)
{
    uint64_t now = counted_now(c);
    return now > start_ms ? now - start_ms : 0;
}

static uint64_t silent_since(const struct host_seen *s)
{
    return s->report_ms > s->first_ms ? s->report_ms : s->first_ms;
}

void leading_begin(struct cluster *c)
{
    c->leading->since_ms = c->leading->round_ms = cluster_now(c);
}

uint64_t leading_last_round_ms(struct cluster *c)
{
    return c->leading->round_ms;
}

void leading_round(struct cluster *c)
{
    uint64_t now = cluster_now(c);
    if (counted_now(c) != now) {
        health_discount_pause(c);
        lease_discount_pause(c);
        c->leading->since_ms = now - leading_ms(c);
    }
    c->leading->round_ms = now;
    tsr_assert(c->leading->since_ms <= now);
}

uint64_t leading_ms(struct cluster *c)
{
    return leading_since(c, c->leading->since_ms);
}

uint64_t leading_silence_ms(struct cluster *c, const struct host_seen *s)
{
    return leading_since(c, silent_since(s));
}
