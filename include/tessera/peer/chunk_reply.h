/* Prepares the body of a reply that is one chunk: a zstd frame if the caller takes one and the
 * chunk shrinks, and otherwise the plain bytes. Thread: the request's loop. */
#ifndef TESSERA_PEER_CHUNK_REPLY_H
#define TESSERA_PEER_CHUNK_REPLY_H

#include "tessera/peer.h"

struct chunk_reply {
    struct peer_request *req;
    void *data; /* the plain chunk, which a frame overwrites */
    size_t size;
    size_t frame_size; /* not 0: `data` is a frame already, which the caller takes */
    void (*done)(struct chunk_reply *reply, struct peer_bytes body); /* must send that body */
    /* private */
    struct work work;
};
/* Packs on @pool. `done` runs inside this call if there is nothing to pack. */
void chunk_reply_prepare(struct chunk_reply *reply, struct pool *pool);

#endif
