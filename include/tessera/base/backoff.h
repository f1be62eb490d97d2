/* Exponential backoff: pauses between attempts that double up to a limit. */
#ifndef TESSERA_BASE_BACKOFF_H
#define TESSERA_BASE_BACKOFF_H

#include <stdint.h>

/* Returns the pause after @doublings of @first_ms, for callers that count their attempts. */
static inline uint64_t backoff_after(unsigned doublings, uint64_t first_ms, uint64_t max_ms)
{
    return doublings < 64 && first_ms <= max_ms >> doublings ? first_ms << doublings : max_ms;
}

/* Returns the next pause and stores it in *@last_ms. Set that to 0 to begin with @first_ms. */
static inline uint64_t backoff_next(uint64_t *last_ms, uint64_t first_ms, uint64_t max_ms)
{
    *last_ms =
        *last_ms == 0 ? backoff_after(0, first_ms, max_ms) : backoff_after(1, *last_ms, max_ms);
    return *last_ms;
}

/* Returns between half and all of @pause_ms, so that hosts that failed together do not all try
 * again together. */
static inline uint64_t backoff_jitter(uint64_t pause_ms, uint64_t random)
{
    return pause_ms / 2 + random % (pause_ms / 2 + 1);
}

#endif
