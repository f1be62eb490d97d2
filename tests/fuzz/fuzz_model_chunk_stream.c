/* Encoded chunks. As a body, the input gives the same data in pieces of any size. As one record, it
 * unpacks within the stated size. As a chunk, it is the same after packing and unpacking. */
#include "fuzz.h"
#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/scoped.h"
#include "tessera/model/chunk_stream.h"
#include "tessera/sys/chunk_codec.h"

static int collect(void *arg, const void *data, size_t size)
{
    fuzz_check(size > 0 && size <= CHUNK_BYTES_MAX);
    return size > 65536 ? TSR_ETOOBIG : buf_append(arg, data, size);
}

static int decode(struct fuzz_in in, size_t step, struct buf *out)
{
    struct chunk_stream stream = {.write = collect, .arg = out};
    int rv = 0;
    while (in.size > 0 && rv == 0) {
        struct fuzz_in part = fuzz_take(&in, step);
        rv = chunk_stream_feed(&stream, part.data, part.size);
    }
    chunk_stream_free(&stream);
    return rv;
}

static void unpack_first_record(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(data, size);
    size_t plain_size = read_u32(&r), frame_size = read_u32(&r);
    const uint8_t *at = read_bytes(&r, frame_size);
    if (!r.failed && plain_size > 0 && plain_size <= CHUNK_BYTES_MAX) {
        char_auto_t *frame = fuzz_bytes((struct fuzz_in){at, frame_size}),
                    *plain = malloc(plain_size);
        int rv = chunk_codec_unpack(frame, frame_size, plain, plain_size);
        fuzz_check(rv == TSR_ECORRUPT || (rv == 0 && frame_size < plain_size));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    buf_auto_t large = {0}, small = {0};
    fuzz_check(decode(in, 4096, &large) == decode(in, 3, &small));
    fuzz_check(large.size == small.size);
    fuzz_check(large.size == 0 || memcmp(large.data, small.data, large.size) == 0);
    unpack_first_record(data, size);

    char_auto_t *buffer = fuzz_bytes(in);
    size_t frame_size = chunk_codec_pack(data, size, buffer);
    if (frame_size > 0) {
        fuzz_check(chunk_codec_unpack_in_place(buffer, frame_size, size) == 0);
        fuzz_check(memcmp(buffer, data, size) == 0);
    }
    return 0;
}
