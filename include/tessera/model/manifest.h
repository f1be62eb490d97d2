/* Manifests: the ordered list of an image's chunks. Hosts and the command both read them. Thread:
 * any; the functions are pure. */
#ifndef TESSERA_MODEL_MANIFEST_H
#define TESSERA_MODEL_MANIFEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/id.h"

enum {
    CHUNK_BYTES_DEFAULT = 4 * 1024 * 1024,
    CHUNK_BYTES_MIN = 4096,
    CHUNK_BYTES_MAX = 4 * 1024 * 1024
};
/* An encoded manifest fits into one peer frame, which allows 2 TiB of 4 MiB chunks. */
enum { MANIFEST_BYTES_MAX = 16 * 1024 * 1024 };

/* "TSRMAN01", version u32, chunk_bytes u32, size u64, count u32, zeros u32, then count x 32 bytes,
 * all little-endian. An all-zero id stands for a chunk of zeros, which is never stored and never
 * sent. The manifest is named by the SHA-256 of all this. */
struct manifest {
    uint32_t chunk_bytes;
    uint64_t size; /* of the image */
    uint32_t count;
    struct chunk_id *chunks;
};
bool chunk_id_is_zero(const struct chunk_id *id);
/* The largest image that a manifest of such chunks can describe. */
int64_t manifest_size_max(uint32_t chunk_bytes);
/* Bytes of chunk @n (only the last is short). */
size_t manifest_chunk_size(const struct manifest *m, uint32_t n);
/* *data_out malloc'ed. */
int manifest_encode(const struct manifest *m, char **data_out, size_t *size_out,
                    struct chunk_id *id_out);
/* Checks everything, such as counts against sizes and limits. TSR_ECORRUPT. */
int manifest_decode(const void *data, size_t size, struct manifest *out);
void manifest_free(struct manifest *m); /* the array only */

#endif
