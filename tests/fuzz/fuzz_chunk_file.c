/* Packed files: any bytes as a file, as the frame in a valid trailer, and as a chunk. */
#include "chunk/chunk_file.h"
#include "fuzz.h"
#include "tessera/sys/chunk_codec.h"

enum { CHUNK = 4096 };

static long unpack_as_file(const void *frame, size_t frame_size, size_t size, uint8_t out[CHUNK])
{
    void *file = chunk_file_make(frame, frame_size, size);
    fuzz_check(file != NULL);
    long result = chunk_file_unpack(file, frame_size + CHUNK_FILE_TRAILER, out, CHUNK);
    frame_memory_put(&(struct chunk_frame){file, frame_size + CHUNK_FILE_TRAILER});
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t frame[CHUNK], out[CHUNK];
    long result = chunk_file_unpack(data, size, out, CHUNK);
    fuzz_check(result == TSR_ECORRUPT || (result > (long)size && result <= CHUNK));
    if (size == 0 || size > CHUNK) {
        return 0;
    }
    result = unpack_as_file(data, size, CHUNK, out);
    fuzz_check(result == TSR_ECORRUPT || result == CHUNK);
    size_t frame_size = chunk_codec_pack(data, size, frame);
    if (frame_size > 0 && frame_size + CHUNK_FILE_TRAILER < size) {
        fuzz_check(unpack_as_file(frame, frame_size, size, out) == (long)size);
        fuzz_check(memcmp(out, data, size) == 0);
    }
    return 0;
}
