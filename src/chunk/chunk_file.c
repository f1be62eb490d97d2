#include "chunk/chunk_file.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/model/manifest.h"
#include "tessera/sys/chunk_codec.h"

/* To zstd the trailer is a skippable frame (RFC 8878), so its own command can unpack the file. */
enum { SKIPPABLE_MAGIC = 0x184D2A50, SKIPPED_BYTES = 12 };
struct trailer {
    uint32_t magic, skipped, size, frame_size;
    uint32_t crc; /* of all bytes of the file before it */
};
_Static_assert(sizeof(struct trailer) == CHUNK_FILE_TRAILER, "it has no padding");

static uint32_t crc_of(const void *file, size_t frame_size)
{
    return htole32(crc32c(0, file, frame_size + offsetof(struct trailer, crc)));
}

void *chunk_file_make(const void *frame, size_t frame_size, size_t size)
{
    struct trailer t = {.magic = htole32(SKIPPABLE_MAGIC),
                        .skipped = htole32(SKIPPED_BYTES),
                        .size = htole32((uint32_t)size),
                        .frame_size = htole32((uint32_t)frame_size)};
    char *file = frame_memory_get(frame_size + sizeof(t)).data;
    if (file == NULL) {
        return NULL;
    }
    memcpy(file, frame, frame_size);
    memcpy(file + frame_size, &t, sizeof(t));
    t.crc = crc_of(file, frame_size);
    memcpy(file + frame_size, &t, sizeof(t));
    return file;
}

bool chunk_file_continues(const void *file, size_t frame_size, uint32_t frame_crc)
{
    struct trailer t;
    memcpy(&t, (const char *)file + frame_size, sizeof(t));
    return le32toh(t.crc) == crc32c(frame_crc, &t, offsetof(struct trailer, crc));
}

static long size_in(const struct trailer *t, size_t file_size)
{
    size_t size = le32toh(t->size);
    bool valid = le32toh(t->magic) == SKIPPABLE_MAGIC && le32toh(t->skipped) == SKIPPED_BYTES &&
                 le32toh(t->frame_size) == file_size - sizeof(*t) && file_size < size &&
                 size <= CHUNK_BYTES_MAX;
    return valid ? (long)size : TSR_ECORRUPT;
}

long chunk_file_check(const void *file, size_t file_size)
{
    struct trailer t;
    if (file_size <= sizeof(t)) {
        return TSR_ECORRUPT;
    }
    size_t frame_size = file_size - sizeof(t);
    memcpy(&t, (const char *)file + frame_size, sizeof(t));
    return t.crc == crc_of(file, frame_size) ? size_in(&t, file_size) : TSR_ECORRUPT;
}

long chunk_file_unpack(const void *file, size_t file_size, void *out, size_t capacity)
{
    long size = chunk_file_check(file, file_size);
    if (size < 0 || (size_t)size > capacity) {
        return TSR_ECORRUPT;
    }
    int rv = chunk_codec_unpack(file, file_size - CHUNK_FILE_TRAILER, out, (size_t)size);
    return rv == 0 ? size : rv;
}

long chunk_file_plain_size(struct chunk_store *store, const struct chunk_place *place)
{
    struct trailer t;
    if (!place->packed) {
        return (long)place->size;
    }
    if (place->size <= sizeof(t)) {
        return TSR_ECORRUPT;
    }
    long n = store->ops->read(store, place, &t, sizeof(t), place->size - sizeof(t));
    if (n < 0) {
        return n;
    }
    return (size_t)n == sizeof(t) ? size_in(&t, place->size) : TSR_ECORRUPT;
}

static int check_digest(const void *data, size_t size, const struct chunk_id *id)
{
    struct chunk_id actual;
    digest_of(DIGEST_SHA256, data, size, actual.bytes);
    return chunk_id_equal(&actual, id) ? 0 : TSR_ECORRUPT;
}

int chunk_file_verify(struct chunk_file file, const struct chunk_id *id)
{
    if (!file.packed) {
        return check_digest(file.data, file.size, id);
    }
    long size = chunk_file_check(file.data, file.size);
    if (size <= 0) {
        return TSR_ECORRUPT;
    }
    frame_auto_t plain = frame_memory_get((size_t)size);
    if (plain.data == NULL) {
        return TSR_ENOMEM;
    }
    int rv = chunk_codec_unpack(file.data, file.size - CHUNK_FILE_TRAILER, plain.data, plain.size);
    return rv == 0 ? check_digest(plain.data, plain.size, id) : rv;
}
