#include "tessera/sys/compress.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "tessera/base/err.h"
#include "tessera/sys/frame_memory.h"

enum { LEVEL = 3, QUICK_LEVEL = 1 };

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

size_t compress_quickly(const void *data, size_t size, void *out)
{
    size_t frame_size = ZSTD_compress(out, size, data, size, QUICK_LEVEL);
    return ZSTD_isError(frame_size) ? 0 : frame_size;
}

size_t compress_with_checksum(const void *data, size_t size, void *out)
{
    ZSTD_CCtx *context = ZSTD_createCCtx();
    bool ready =
        context != NULL &&
        !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, QUICK_LEVEL)) &&
        !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1));
    size_t frame_size = ready ? ZSTD_compress2(context, out, size, data, size) : 0;
    (void)ZSTD_freeCCtx(context);
    return ZSTD_isError(frame_size) ? 0 : frame_size;
}

int compress_unpack(const void *frame, size_t frame_size, void *out, size_t size)
{
    if (frame_size == 0) {
        return TSR_ECORRUPT;
    }
    size_t unpacked = ZSTD_decompress(out, size, frame, frame_size);
    if (ZSTD_getErrorCode(unpacked) == ZSTD_error_memory_allocation) {
        return TSR_ENOMEM;
    }
    return unpacked == size ? 0 : TSR_ECORRUPT;
}

int compress_check(const void *frame, size_t frame_size, const void *data, size_t size)
{
    frame_auto_t unpacked = frame_memory_get(size);
    if (unpacked.data == NULL) {
        return TSR_ENOMEM;
    }
    int rv = compress_unpack(frame, frame_size, unpacked.data, size);
    return rv == 0 && memcmp(unpacked.data, data, size) != 0 ? TSR_ECORRUPT : rv;
}

/* The library also knows formats from before the RFC, whose decoders no sender may reach. */
bool compress_is_one_frame(const void *frame, size_t frame_size)
{
    static const unsigned char magic[] = {0x28, 0xb5, 0x2f, 0xfd};
    return frame_size > sizeof(magic) && memcmp(frame, magic, sizeof(magic)) == 0 &&
           ZSTD_findFrameCompressedSize(frame, frame_size) == frame_size;
}

long compress_plain_size(const void *frame, size_t frame_size)
{
    unsigned long long size = ZSTD_getFrameContentSize(frame, frame_size);
    return size <= LONG_MAX ? (long)size : TSR_ECORRUPT; /* its errors are larger */
}
