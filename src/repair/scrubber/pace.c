#include "repair/scrubber/pace.h"

enum {
    IDLE_SHARE = 4, /* it rests for a quarter of the time that it works, */
    BUSY_TIMES = 4, /* and four times as long while others use the disk */
    REST_MAX_MS = 10 * 1000,
    MARGIN = 8, /* a pass plans to end when an eighth of its time is left */
};

/* The first bytes of a name, as a fraction of 2^24. */
static uint64_t part_of(const struct chunk_id *at)
{
    return (uint64_t)at->bytes[0] << 16 | (uint64_t)at->bytes[1] << 8 | at->bytes[2];
}

unsigned scrub_pace_done(const struct chunk_id *at)
{
    return (unsigned)(part_of(at) * 1000 >> 24);
}

uint64_t scrub_pace_due_ms(uint64_t period_ms, const struct chunk_id *at)
{
    /* 64 bits are enough for 30 years */
    return (period_ms - period_ms / MARGIN) * part_of(at) >> 24;
}

uint64_t scrub_pace_rest_ms(uint64_t work_ms, bool others)
{
    uint64_t rest = others ? work_ms * BUSY_TIMES : work_ms / IDLE_SHARE;
    return rest < REST_MAX_MS ? rest : REST_MAX_MS;
}
