#include "archive/decompress.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <bzlib.h>
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

#include "tessera/base/err.h"

/* `zstd --long` packs with windows of 2^27 bytes, `xz -9` with 64 MiB. */
enum { MEMORY_MAX = 128 << 20, ZSTD_WINDOW_LOG = 27, GZIP_WINDOW = 15 + 16 };
enum { BZIP2_MEMORY = 3700 * 1000, GZIP_MEMORY = 44 << 10 }; /* at most, as their manuals say */
enum { STEP_MAX = 1 << 30, TRAILER_MAX = 1 << 16 };

struct decompress {
    enum unpack_kind kind;
    bool ended;          /* at the end of a member, stream or frame */
    bool trailer;        /* gzip: something else follows the last member */
    size_t trailer_size; /* without the zeros at its beginning */
    uint32_t recent;     /* its newest three bytes */
    bz_stream bzip2;
    z_stream gzip;
    lzma_stream xz;
    ZSTD_DStream *zstd;
};

int decompress_new(enum unpack_kind kind, struct decompress **out)
{
    struct decompress *u = calloc(1, sizeof(*u));
    bool ok = false;
    if (u == NULL) {
        return TSR_ENOMEM;
    }
    u->kind = kind;
    switch (kind) {
    case UNPACK_GZIP:
        ok = inflateInit2(&u->gzip, GZIP_WINDOW) == Z_OK;
        break;
    case UNPACK_XZ:
        u->xz = (lzma_stream)LZMA_STREAM_INIT;
        ok = lzma_stream_decoder(&u->xz, MEMORY_MAX, 0) == LZMA_OK;
        break;
    case UNPACK_ZSTD:
        u->zstd = ZSTD_createDStream();
        ok = u->zstd != NULL && !ZSTD_isError(ZSTD_initDStream(u->zstd)) &&
             !ZSTD_isError(ZSTD_DCtx_setParameter(u->zstd, ZSTD_d_windowLogMax, ZSTD_WINDOW_LOG));
        break;
    case UNPACK_BZIP2:
        ok = BZ2_bzDecompressInit(&u->bzip2, 0, 0) == BZ_OK;
        break;
    default:
        break;
    }
    if (!ok) {
        decompress_free(u);
        return TSR_ENOMEM;
    }
    *out = u;
    return 0;
}

void decompress_free(struct decompress *u)
{
    if (u == NULL) {
        return;
    }
    if (u->kind == UNPACK_GZIP) {
        (void)inflateEnd(&u->gzip);
    } else if (u->kind == UNPACK_XZ) {
        lzma_end(&u->xz);
    } else if (u->kind == UNPACK_BZIP2) {
        (void)BZ2_bzDecompressEnd(&u->bzip2);
    } else {
        (void)ZSTD_freeDStream(u->zstd);
    }
    free(u);
}

static int step_gzip(struct decompress *u, const uint8_t *in, size_t *used, uint8_t *out,
                     size_t *made)
{
    z_stream *z = &u->gzip;
    if (u->ended && inflateReset(z) != Z_OK) { /* another member */
        return TSR_ECORRUPT;
    }
    uInt in_size = (uInt)(*used < STEP_MAX ? *used : STEP_MAX);
    uInt out_size = (uInt)(*made < STEP_MAX ? *made : STEP_MAX);
    z->next_in = (Bytef *)(uintptr_t)in;
    z->avail_in = in_size;
    z->next_out = out;
    z->avail_out = out_size;
    int rv = inflate(z, Z_NO_FLUSH);
    *used = in_size - z->avail_in;
    *made = out_size - z->avail_out;
    u->ended = rv == Z_STREAM_END;
    return rv == Z_OK || rv == Z_STREAM_END || rv == Z_BUF_ERROR ? 0
           : rv == Z_MEM_ERROR                                   ? TSR_ENOMEM
                                                                 : TSR_ECORRUPT;
}

static int step_xz(struct decompress *u, const uint8_t *in, size_t *used, uint8_t *out,
                   size_t *made)
{
    lzma_stream *x = &u->xz;
    if (u->ended && lzma_stream_decoder(x, MEMORY_MAX, 0) != LZMA_OK) { /* another stream */
        return TSR_ENOMEM;
    }
    x->next_in = in;
    x->avail_in = *used;
    x->next_out = out;
    x->avail_out = *made;
    lzma_ret rv = lzma_code(x, LZMA_RUN);
    *used -= x->avail_in;
    *made -= x->avail_out;
    u->ended = rv == LZMA_STREAM_END;
    switch (rv) {
    case LZMA_OK:
    case LZMA_STREAM_END:
    case LZMA_BUF_ERROR:
        return 0;
    case LZMA_MEMLIMIT_ERROR:
        return TSR_ETOOBIG;
    case LZMA_MEM_ERROR:
        return TSR_ENOMEM;
    default:
        return TSR_ECORRUPT;
    }
}

static int step_zstd(struct decompress *u, const uint8_t *in, size_t *used, uint8_t *out,
                     size_t *made)
{
    ZSTD_inBuffer from = {in, *used, 0};
    ZSTD_outBuffer to = {out, *made, 0};
    size_t rv = ZSTD_decompressStream(u->zstd, &to, &from);
    *used = from.pos;
    *made = to.pos;
    if (ZSTD_isError(rv)) {
        return strstr(ZSTD_getErrorName(rv), "memory") != NULL ? TSR_ETOOBIG : TSR_ECORRUPT;
    }
    u->ended = rv == 0;
    return 0;
}

static int step_bzip2(struct decompress *u, const uint8_t *in, size_t *used, uint8_t *out,
                      size_t *made)
{
    bz_stream *b = &u->bzip2;
    if (u->ended) { /* another stream, as pbzip2 writes them */
        (void)BZ2_bzDecompressEnd(b);
        if (BZ2_bzDecompressInit(b, 0, 0) != BZ_OK) {
            return TSR_ENOMEM;
        }
    }
    unsigned in_size = (unsigned)(*used < STEP_MAX ? *used : STEP_MAX);
    unsigned out_size = (unsigned)(*made < STEP_MAX ? *made : STEP_MAX);
    b->next_in = (char *)(uintptr_t)in;
    b->avail_in = in_size;
    b->next_out = (char *)out;
    b->avail_out = out_size;
    int rv = BZ2_bzDecompress(b);
    *used = in_size - b->avail_in;
    *made = out_size - b->avail_out;
    u->ended = rv == BZ_STREAM_END;
    return rv == BZ_OK || rv == BZ_STREAM_END ? 0 : rv == BZ_MEM_ERROR ? TSR_ENOMEM : TSR_ECORRUPT;
}

/* Padding and a signature may follow the last member of gzip. What is long, or looks like a member,
 * is rather the rest of a damaged file. */
static int step_trailer(struct decompress *u, const uint8_t *in, size_t size)
{
    u->trailer = true;
    for (size_t n = 0; n < size; n++) {
        u->recent = (u->recent << 8 | in[n]) & 0xffffff;
        u->trailer_size += u->trailer_size > 0 || in[n] != 0;
        bool member =
            u->recent == 0x1f8b08 || (u->trailer_size <= 3 && (u->recent & 0xffff) == 0x8b08);
        if (member || u->trailer_size > TRAILER_MAX) {
            return TSR_ECORRUPT;
        }
    }
    return 0;
}

int decompress_step(struct decompress *u, const void **in, size_t *in_size, void *out,
                    size_t *out_size)
{
    const uint8_t *from = *in;
    /* Tapes and some tools fill the last block with zeros, which `xz -t` accepts. */
    while (u->ended && (u->kind == UNPACK_XZ || u->kind == UNPACK_BZIP2) && *in_size > 0 &&
           *from == 0) {
        from++;
        --*in_size;
    }
    size_t used = *in_size;
    int rv = 0;
    if (u->ended && used == 0) {
        *out_size = 0;
    } else if (u->ended && u->kind == UNPACK_GZIP && (u->trailer || *from != 0x1f)) {
        *out_size = 0;
        rv = step_trailer(u, from, used);
    } else {
        rv = u->kind == UNPACK_GZIP    ? step_gzip(u, from, &used, out, out_size)
             : u->kind == UNPACK_XZ    ? step_xz(u, from, &used, out, out_size)
             : u->kind == UNPACK_BZIP2 ? step_bzip2(u, from, &used, out, out_size)
                                       : step_zstd(u, from, &used, out, out_size);
    }
    *in = from + used;
    *in_size -= used;
    return rv;
}

bool decompress_ended(const struct decompress *u)
{
    return u->ended;
}

size_t decompress_memory(const struct decompress *u)
{
    switch (u->kind) {
    case UNPACK_XZ:
        return (size_t)lzma_memusage(&u->xz);
    case UNPACK_ZSTD:
        return ZSTD_sizeof_DStream(u->zstd);
    case UNPACK_BZIP2:
        return BZIP2_MEMORY;
    default:
        return GZIP_MEMORY;
    }
}
