/* One zstd frame (RFC 8878) in memory, as for a chunk. Packing and unpacking take milliseconds for
 * each megabyte. Thread: any, but a loop has time only for small frames. */
#ifndef TESSERA_SYS_COMPRESS_H
#define TESSERA_SYS_COMPRESS_H

#include <stdbool.h>
#include <stddef.h>

/* The caller frees *out. 0 or TSR_ENOMEM. Call compress_check before the frame replaces @data. */
int compress_frame(const void *data, size_t size, char **out, size_t *size_out);
/* The same at the fastest ordinary level, into the @size bytes at @out. Returns the frame's size,
 * or 0 if it does not fit or there is no memory. */
size_t compress_quickly(const void *data, size_t size, void *out);
/* The same, and the frame ends with a checksum of @data, which unpacking verifies. */
size_t compress_with_checksum(const void *data, size_t size, void *out);
/* The largest frame that @size bytes can become. */
size_t compress_bound(size_t size);
/* TSR_ECORRUPT unless @frame unpacks to exactly @size bytes. It writes no more than those.
 * TSR_ENOMEM. */
int compress_unpack(const void *frame, size_t frame_size, void *out, size_t size);
/* TSR_ECORRUPT unless @frame unpacks to @data. A fault of the library or of the memory can spoil a
 * new frame, and no later checksum of that frame would show it. TSR_ENOMEM. */
int compress_check(const void *frame, size_t frame_size, const void *data, size_t size);
/* The size that @frame claims to unpack to, or TSR_ECORRUPT. */
long compress_plain_size(const void *frame, size_t frame_size);
/* Whether these bytes are one frame, with nothing behind it. */
bool compress_is_one_frame(const void *frame, size_t frame_size);

#endif
