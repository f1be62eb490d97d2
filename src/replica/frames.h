/* The frames (sys/chunk_codec.h) of the chunks that an upload sends. A frame waits beside its plain
 * chunk for as long as the peers take, so it counts towards the budget of that chunk's pool.
 *
 * Waiting for room could deadlock uploads that each hold a plain chunk. So a frame that does not
 * fit loses its data: the chunk travels plain, and each store packs it by itself. The frame keeps
 * its size, which tells how much room the chunk will take. Thread: any, but no loop may pack. */
#ifndef REPLICA_FRAMES_H
#define REPLICA_FRAMES_H

#include "tessera/base/bufpool.h"
#include "tessera/chunk.h"
#include "tessera/peer.h"

/* The result is empty if the chunk would hardly shrink. */
struct chunk_frame frames_pack(struct bufpool *pool, const void *data, size_t size);
struct chunk_frame frames_copy(struct bufpool *pool, const void *frame, size_t size);
/* Takes over a frame from elsewhere, which may be empty. */
struct chunk_frame frames_adopt(struct bufpool *pool, struct chunk_frame frame);
void frames_free(struct bufpool *pool, struct chunk_frame *frame);

/* Empty if the frame has no data. */
static inline struct peer_bytes frames_bytes(const struct chunk_frame *frame)
{
    return (struct peer_bytes){frame->data, frame->data != NULL ? frame->size : 0};
}

#endif
