#include "tessera/sys/clock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <time.h>

/* A reader that meets a change gets parts of both anchors, and so the old time or the new one. */
static atomic_int_fast64_t base_us, tolerance_us, believed_from_us = INT64_MIN;

static int64_t read_us(clockid_t clock)
{
    struct timespec ts;
    (void)clock_gettime(clock, &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

int64_t clock_system_us(void)
{
    return read_us(CLOCK_REALTIME);
}

int64_t clock_running_us(void)
{
    return read_us(CLOCK_BOOTTIME);
}

int64_t clock_anchored_us(const struct clock_anchor *anchor, int64_t system_us, int64_t running_us)
{
    int64_t anchored_us = anchor->base_us + running_us;
    bool usable = system_us >= anchor->believed_from_us ||
                  llabs(system_us - anchored_us) <= anchor->tolerance_us;
    return usable ? system_us : anchored_us;
}

int64_t clock_wall_us(void)
{
    struct clock_anchor anchor;
    anchor.believed_from_us = atomic_load(&believed_from_us); /* first, as it is stored last */
    anchor.base_us = atomic_load(&base_us);
    anchor.tolerance_us = atomic_load(&tolerance_us);
    return clock_anchored_us(&anchor, clock_system_us(), clock_running_us());
}

void clock_set_anchor(const struct clock_anchor *anchor)
{
    atomic_store(&base_us, anchor->base_us);
    atomic_store(&tolerance_us, anchor->tolerance_us);
    atomic_store(&believed_from_us, anchor->believed_from_us);
}

void clock_sleep_ms(unsigned ms)
{
    struct timespec left = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    while (nanosleep(&left, &left) != 0) { /* a signal */
    }
}

uint64_t clock_now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}
