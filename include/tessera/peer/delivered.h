/* When image data last got from this process to each other host. That shows that the path works, so
 * the status needs no probe of it. Simulated networks note nothing. Thread: any. */
#ifndef TESSERA_PEER_DELIVERED_H
#define TESSERA_PEER_DELIVERED_H

#include <stdint.h>

#include "tessera/peer.h"

/* A body of this size fills at least one packet, even a jumbo frame. */
enum { PEER_DELIVERED_BYTES = 10 * 1024 };

/* @host has accepted a request that had at least so many bytes on the wire. */
void peer_delivered_note(uint64_t host, uint64_t now_ms);
uint64_t peer_delivered_ms(uint64_t host); /* 0: never, or it has been forgotten */
/* The body for a ping that shall show the same: PEER_DELIVERED_BYTES that do not compress. */
struct peer_bytes peer_delivered_sample(void);

#endif
