#include "tessera/peer/delivered.h"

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
