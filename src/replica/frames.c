#include "replica/frames.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/sys/chunk_codec.h"

struct chunk_frame frames_adopt(struct bufpool *pool, struct chunk_frame frame)
{
    if (frame.data != NULL && !bufpool_charge(pool, frame.size)) {
        free(frame.data);
        frame.data = NULL;
    }
    return frame;
}

/* The codec allocates as much as the plain chunk has, so the rest is given back. */
struct chunk_frame frames_pack(struct bufpool *pool, const void *data, size_t size)
{
    size_t frame_size;
    void *frame = chunk_codec_pack_new(data, size, &frame_size);
    void *trimmed = frame != NULL ? realloc(frame, frame_size) : NULL;
    return frames_adopt(pool, (struct chunk_frame){trimmed != NULL ? trimmed : frame, frame_size});
}

struct chunk_frame frames_copy(struct bufpool *pool, const void *frame, size_t size)
{
    struct chunk_frame copy = frames_adopt(pool, (struct chunk_frame){malloc(size), size});
    if (copy.data != NULL) {
        memcpy(copy.data, frame, size);
    }
    return copy;
}

void frames_free(struct bufpool *pool, struct chunk_frame *frame)
{
    if (frame->data != NULL) {
        free(frame->data);
        bufpool_refund(pool, frame->size);
    }
    *frame = (struct chunk_frame){0};
}
