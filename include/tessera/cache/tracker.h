/* The image host's side of SOURCES: it knows which cache has which chunk, and names sources.
 *
 * All state is in memory and bounded. When it is lost, the caches that still fetch tell it again,
 * and the host knows from their reports which others have a whole image.
 * Thread: any; a mutex guards it. */
#ifndef TESSERA_CACHE_TRACKER_H
#define TESSERA_CACHE_TRACKER_H

#include "tessera/base/id.h"
#include "tessera/base/json.h"
#include "tessera/peer.h"

struct tracker;
/* @seed: a random number. NULL: out of memory. */
struct tracker *tracker_new(uint64_t seed);
void tracker_free(struct tracker *tracker);

/* What the image host has verified about a call, whose head is a signed grant. */
struct tracker_caller {
    struct chunk_id manifest; /* of the grant */
    const char *address;      /* of the cache's peer port; "" if it serves nobody */
    const char *zone;         /* or "" */
    /* [{id, address, zone, state}]: the caches that have reported the whole image. May be NULL. */
    const json_t *holders;
};
/* Whether this call should be served with `holders`. For each manifest that is true only once in
 * several seconds, and tracker_serve must follow. */
bool tracker_asks_for_holders(struct tracker *tracker, const struct chunk_id *manifest,
                              const struct peer_request *req);
/* Answers a SOURCES call from the cache req->from_host. */
void tracker_serve(struct tracker *tracker, const struct tracker_caller *caller,
                   struct peer_request *req);

#endif
