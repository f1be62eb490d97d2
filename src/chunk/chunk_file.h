/* What a chunk's file contains (docs/formats.md). A plain file has the chunk's bytes. A packed file
 * has its zstd frame (sys/chunk_codec.h) and a trailer. An image may itself contain such a file, so
 * only the name tells which kind it is.
 *
 * A manifest says how long a plain file must be, but not how long a frame is. So the trailer states
 * both sizes, and one small read shows whether the file was cut off. Thread: any but a loop's. */
#ifndef CHUNK_CHUNK_FILE_H
#define CHUNK_CHUNK_FILE_H

#include "tessera/chunk/store.h"

#define CHUNK_FILE_SUFFIX ".zst" /* follows the digest in the name of a packed file */
enum { CHUNK_FILE_TRAILER = 20 };

/* The bytes of a file, also of a manifest's, which is never packed. */
struct chunk_file {
    const void *data;
    size_t size;
    bool packed;
};

/* The packed file of a chunk of @size bytes, or NULL. It has CHUNK_FILE_TRAILER more bytes than
 * the frame, in the memory of sys/frame_memory.h. */
void *chunk_file_make(const void *frame, size_t frame_size, size_t size);
/* Whether the checksum in the trailer of that new file continues @frame_crc. If it does not, the
 * frame has changed in memory, and the trailer would approve the damage. */
bool chunk_file_continues(const void *file, size_t frame_size, uint32_t frame_crc);

/* These return the size of the chunk, or TSR_ECORRUPT. */
/* Checks the trailer of a packed file, and its checksum of the frame. */
long chunk_file_check(const void *file, size_t file_size);
/* The same, and unpacks it. The caller must still check the digest. TSR_ENOMEM. */
long chunk_file_unpack(const void *file, size_t file_size, void *out, size_t capacity);
/* For an open file of either kind. It reads only a trailer, and may fail as that read does. */
long chunk_file_plain_size(struct chunk_store *store, const struct chunk_place *place);

/* Whether @file holds the object @id: 0, TSR_ECORRUPT, or TSR_ENOMEM. */
int chunk_file_verify(struct chunk_file file, const struct chunk_id *id);

#endif
