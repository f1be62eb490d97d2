/* Exponential backoff: pauses between attempts that double up to a limit. */
#ifndef TESSERA_BASE_BACKOFF_H
#define TESSERA_BASE_BACKOFF_H

#include <stdint.h>

/* Returns the next pause and stores it in *@last_ms. Set that to 0 to begin with @first_ms. */
static inline uint64_t backoff_next(uint64_t *last_ms, uint64_t first_ms, uint64_t max_ms)
{
    uint64_t next = *last_ms == 0 ? first_ms : *last_ms <= max_ms / 2 ? *last_ms * 2 : max_ms;
    *last_ms = next < max_ms ? next : max_ms;
    return *last_ms;
}

#endif
