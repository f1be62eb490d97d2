/* A scrubber on host 3 of a cluster of replicators. */
#ifndef TEST_REPAIR_SCRUBBERS_H
#define TEST_REPAIR_SCRUBBERS_H

#include "replicators.h"
#include "tessera/repair/scrubber.h"

static struct scrubber *scrubber; /* of host 3 */

static void scrub(uint64_t period_ms)
{
    check_ok(scrubber_new(&c.v.loop, c.envs[3].chunks, fake.meta, 3, period_ms, &scrubber));
}

static void stop_scrub(void)
{
    bool closed = false;
    scrubber_close(scrubber, closed_cb, &closed);
    check(!closed);
    virtual_until(&c.v, &closed);
    scrubber = NULL;
}

static int end_all(void **state)
{
    if (scrubber != NULL) {
        stop_scrub();
    }
    return teardown(state);
}

static struct scrub_stats scrubbed(void)
{
    struct scrub_stats st;
    scrubber_stats(scrubber, &st);
    return st;
}

#endif
