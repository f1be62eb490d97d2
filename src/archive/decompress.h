/* Decompression of streams: gzip (RFC 1952), xz, zstd (RFC 8878) and bzip2. Several members,
 * streams or frames in a row count as one stream. The libraries are called directly, because the
 * filters of libarchive neither verify the CRC of gzip nor limit the memory of xz. Private to sys/;
 * the calls behave like those of unpack.h. */
#ifndef ARCHIVE_DECOMPRESS_H
#define ARCHIVE_DECOMPRESS_H

#include "tessera/archive/unpack.h"

struct decompress;

int decompress_new(enum unpack_kind kind, struct decompress **out);
void decompress_free(struct decompress *u);
int decompress_step(struct decompress *u, const void **in, size_t *in_size, void *out,
                    size_t *out_size);
bool decompress_ended(const struct decompress *u);
size_t decompress_memory(const struct decompress *u);

#endif
