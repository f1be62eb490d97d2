#include "replica/frames.h"

#include "tessera/sys/chunk_codec.h"

struct chunk_frame frames_adopt(struct bufpool *pool, struct chunk_frame frame)
{
    size_t size = frame.size;
    if (frame.data != NULL && !bufpool_charge(pool, frame_memory_cost(size))) {
        frame_memory_put(&frame);
        frame.size = size;
    }
    return frame;
}

struct chunk_frame frames_pack(struct bufpool *pool, const void *data, size_t size)
{
    return frames_adopt(pool, chunk_codec_pack_frame(data, size));
}

struct chunk_frame frames_copy(struct bufpool *pool, const void *frame, size_t size)
{
    return frames_adopt(pool, frame_memory_copy(frame, size));
}

void frames_free(struct bufpool *pool, struct chunk_frame *frame)
{
    if (frame->data != NULL) {
        bufpool_refund(pool, frame_memory_cost(frame->size));
    }
    frame_memory_put(frame);
}
