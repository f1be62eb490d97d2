/* Preload this to make zstd compress a chunk with one wrong bit, as bad memory would. The frame is
 * valid, and unpacks to other bytes. FAULTY_FROM is the number of chunks that are spared. */
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

enum { CHUNK_MIN = 1 << 20 }; /* smaller inputs are samples */

size_t ZSTD_compress(void *dst, size_t dstCapacity, const void *src, size_t srcSize,
                     int compressionLevel)
{
    static atomic_long chunks;
    size_t (*real)(void *, size_t, const void *, size_t, int);
    *(void **)&real = dlsym(RTLD_NEXT, "ZSTD_compress");
    const char *spared = getenv("FAULTY_FROM");
    char *copy = malloc(srcSize + 1);
    if (copy == NULL || spared == NULL) {
        abort();
    }
    memcpy(copy, src, srcSize);
    if (srcSize >= CHUNK_MIN && atomic_fetch_add(&chunks, 1) >= strtol(spared, NULL, 10)) {
        copy[srcSize / 2] ^= 1;
    }
    size_t size = real(dst, dstCapacity, copy, srcSize, compressionLevel);
    free(copy);
    return size;
}
