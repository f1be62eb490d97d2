#include "tessera/peer/delivered.h"

#include <pthread.h>
#include <stdatomic.h>

/* An entry is a time, followed by the id of its host. Hosts may share one, and the last one wins.
 */
enum { ENTRIES = 64, HOST_BITS = 16 };

static atomic_uint_fast64_t entries[ENTRIES];

void peer_delivered_note(uint64_t host, uint64_t now_ms)
{
    if (host <= UINT16_MAX) {
        atomic_store(&entries[host % ENTRIES], now_ms << HOST_BITS | host);
    }
}

uint64_t peer_delivered_ms(uint64_t host)
{
    uint64_t entry = atomic_load(&entries[host % ENTRIES]);
    return (entry & UINT16_MAX) == host ? entry >> HOST_BITS : 0;
}

static uint8_t sample[PEER_DELIVERED_BYTES];

static void fill_sample(void)
{
    uint32_t state = 1;
    for (size_t i = 0; i < sizeof(sample); i++) {
        state = state * 1103515245u + 12345u;
        sample[i] = (uint8_t)(state >> 16);
    }
}

struct peer_bytes peer_delivered_sample(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, fill_sample);
    return (struct peer_bytes){sample, sizeof(sample)};
}
