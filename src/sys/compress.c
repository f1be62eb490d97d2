#include "tessera/sys/compress.h"

#include <limits.h>
#include <stdlib.h>
#include <zstd.h>

#include "tessera/base/err.h"

enum { LEVEL = 3 };

size_t compress_bound(size_t size)
{
    return ZSTD_compressBound(size);
}

int compress_frame(const void *data, size_t size, char **out, size_t *size_out)
{
    size_t room = compress_bound(size);
    char *frame = malloc(room);
    if (frame == NULL) {
        return TSR_ENOMEM;
    }
    *size_out = ZSTD_compress(frame, room, data, size, LEVEL);
    if (ZSTD_isError(*size_out)) {
        free(frame);
        return TSR_ENOMEM;
    }
    *out = frame;
    return 0;
}

int compress_unpack(const void *frame, size_t frame_size, void *out, size_t size)
{
    return frame_size > 0 && ZSTD_decompress(out, size, frame, frame_size) == size ? 0
                                                                                   : TSR_ECORRUPT;
}

long compress_plain_size(const void *frame, size_t frame_size)
{
    unsigned long long size = ZSTD_getFrameContentSize(frame, frame_size);
    return size <= LONG_MAX ? (long)size : TSR_ECORRUPT; /* its errors are larger */
}
