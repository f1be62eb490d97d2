#include "tessera/sys/chunk_codec.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/err.h"
#include "tessera/sys/compress.h"

enum {
    SAVES_ONE_IN = 16, /* a smaller saving is not worth the time to unpack it */
    SLICES = 32,
    SLICE_BYTES = 1024,
    SAMPLE_BYTES = SLICES * SLICE_BYTES,
};

/* 0: the frame would be too large. */
static size_t shrink(const void *data, size_t size, void *out)
{
    size_t frame_size = compress_quickly(data, size, out);
    return frame_size < size - size / SAVES_ONE_IN ? frame_size : 0;
}

/* A chunk of a disk has many files, so the sample has a slice of each part of it. Their offsets in
 * the parts vary, or they would all meet the same place of the disk's clusters. */
static bool looks_compressible(const char *data, size_t size)
{
    char sample[SAMPLE_BYTES], frame[SAMPLE_BYTES];
    size_t part = size / SLICES;
    if (part <= 2 * (size_t)SLICE_BYTES) {
        return size > 0; /* trying it all costs little more */
    }
    for (size_t i = 0; i < SLICES; i++) {
        size_t offset = i * 2654435761u % (part - SLICE_BYTES);
        memcpy(sample + i * SLICE_BYTES, data + i * part + offset, SLICE_BYTES);
    }
    return shrink(sample, sizeof(sample), frame) > 0;
}

size_t chunk_codec_pack(const void *data, size_t size, void *out)
{
    return looks_compressible(data, size) ? shrink(data, size, out) : 0;
}

/* The frame's size is not known beforehand, so @scratch gets as much memory as the chunk has. */
static size_t pack_into_scratch(const void *data, size_t size, struct chunk_frame *scratch)
{
    if (!looks_compressible(data, size)) {
        return 0;
    }
    *scratch = frame_memory_get(size);
    return scratch->data != NULL ? shrink(data, size, scratch->data) : 0;
}

struct chunk_frame chunk_codec_pack_frame(const void *data, size_t size)
{
    frame_auto_t scratch = {0};
    size_t frame_size = pack_into_scratch(data, size, &scratch);
    return frame_size > 0 ? frame_memory_copy(scratch.data, frame_size) : (struct chunk_frame){0};
}

size_t chunk_codec_pack_in_place(void *buffer, size_t size)
{
    frame_auto_t scratch = {0};
    size_t frame_size = pack_into_scratch(buffer, size, &scratch);
    if (frame_size > 0) {
        memcpy(buffer, scratch.data, frame_size);
    }
    return frame_size;
}

void *chunk_codec_pack_new(const void *data, size_t size, size_t *frame_size_out)
{
    void *frame = looks_compressible(data, size) ? malloc(size) : NULL;
    *frame_size_out = frame != NULL ? shrink(data, size, frame) : 0;
    if (*frame_size_out == 0) {
        free(frame);
        return NULL;
    }
    return frame;
}

int chunk_codec_unpack(const void *frame, size_t frame_size, void *out, size_t size)
{
    if (frame_size >= size || compress_plain_size(frame, frame_size) != (long)size ||
        !compress_is_one_frame(frame, frame_size)) {
        return TSR_ECORRUPT;
    }
    return compress_unpack(frame, frame_size, out, size);
}

int chunk_codec_unpack_in_place(void *buffer, size_t frame_size, size_t size)
{
    if (frame_size == 0 || frame_size >= size) {
        return TSR_ECORRUPT;
    }
    frame_auto_t frame = frame_memory_copy(buffer, frame_size);
    if (frame.data == NULL) {
        return TSR_ENOMEM;
    }
    return chunk_codec_unpack(frame.data, frame_size, buffer, size);
}
