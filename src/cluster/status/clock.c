/* One time for all hosts.
 *
 * Tokens, passwords and images have times that other hosts compare with their own, and a host may
 * start with a clock that is hours or years off. So all hosts use one time: the median of what
 * their clocks show. The leader learns the clocks from the reports and tells the result in its
 * answers. With two clocks nobody can say which one is right, so the hosts use the leader's, or
 * what they used before. A host whose own clock is close to that time uses its own. Order, leases,
 * time-outs and collection do not depend on the time of day. */
#include "cluster/status/clock.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/leading.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum {
    FAR_US = CLOCK_SKEW_MS * 1000, /* a clock that deviates by more is corrected */
    NEAR_US = FAR_US / 2,          /* until it deviates by less than this */
    /* smaller differences come from the message's way, or from drift */
    STEP_US = FAR_US / 4,
};

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

int64_t clock_median(int64_t *ahead_us, size_t count, int64_t used_us)
{
    tsr_assert(count > 0); /* this host's own clock is among them */
    qsort(ahead_us, count, sizeof(*ahead_us), ascending);
    int64_t low = ahead_us[(count - 1) / 2], high = ahead_us[count / 2];
    return llabs(low - used_us) <= llabs(high - used_us) ? low : high;
}

/* What this host's own clock shows. */
static int64_t own_us(struct cluster *c)
{
    return loop_wall_us(c->o.loop) - c->clock_us;
}

/* The same from a starting point that does not move when a clock is set. */
static int64_t own_base_us(struct cluster *c)
{
    return own_us(c) - (int64_t)(loop_now_ns(c->o.loop) / 1000);
}

/* The cluster's time is @ahead_us ahead of this host's clock. */
static void go_by(struct cluster *c, int64_t ahead_us)
{
    bool was_off = c->clock_us != 0;
    bool off = llabs(ahead_us) > (was_off ? NEAR_US : FAR_US);
    int64_t wanted = off ? ahead_us : 0;
    if (c->clock_known && off == was_off && llabs(wanted - c->clock_us) < STEP_US) {
        return;
    }
    if (off && llabs(wanted - c->clock_us) > FAR_US) {
        log_warn("cluster",
                 "the clock of this host is %lld s %s that of the others: it uses their time",
                 llabs(wanted) / 1000000, wanted < 0 ? "ahead of" : "behind");
    } else if (was_off && !off) {
        log_info("cluster", "the clock of this host is right again");
    }
    c->clock_known = true;
    c->clock_us = wanted;
    if (c->o.on_clock != NULL) {
        c->o.on_clock(c->o.arg, wanted);
    }
}

void clock_report(struct cluster *c, json_t *report)
{
    json_set_int(report, "wall_us", own_us(c));
}

void clock_heard(struct cluster *c, struct host_seen *s)
{
    int64_t wall_us = s->report.wall_us;
    s->clock_known = wall_us > 0;
    s->clock_us = wall_us - (int64_t)(loop_now_ns(c->o.loop) / 1000);
}

void clock_duty(struct cluster *c)
{
    int64_t ahead_us[CLUSTER_HOSTS_MAX + 1] = {0};
    size_t count = 1;
    bool awaits = leading_ms(c) <= c->o.suspect_ms;
    for (size_t i = 0; i < health_count(c); i++) {
        const struct host_seen *s = health_at(c, i);
        if (s->id != c->o.self && s->clock_known && health_fresh(c, s->id)) {
            ahead_us[count++] = s->clock_us - own_base_us(c);
        }
        awaits = awaits || (s->id != c->o.self && leading_silence_ms(c, s) < c->o.suspect_ms);
    }
    if (count > 1 || !awaits) { /* a leader that is new or was paused waits for the reports */
        go_by(c, clock_median(ahead_us, count, c->clock_us));
    }
}

void clock_answer(struct cluster *c, json_t *answer)
{
    clock_duty(c); /* this host's clock may have been set since the last time */
    if (c->clock_known) {
        json_set_int(answer, "wall_us", loop_wall_us(c->o.loop));
    }
}

void clock_answered(struct cluster *c, const json_t *answer)
{
    int64_t wall_us = json_int(answer, "wall_us", 0);
    if (wall_us > 0 && !c->leader) {
        go_by(c, wall_us - own_us(c));
    }
}
