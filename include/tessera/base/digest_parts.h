/* The SHA-256 of some data, and that of each of its parts. With the SHA instructions of x86-64,
 * both together take little longer than one. Thread: as in digest.h. */
#ifndef TESSERA_BASE_DIGEST_PARTS_H
#define TESSERA_BASE_DIGEST_PARTS_H

#include "tessera/base/digest.h"

/* As digest_new(DIGEST_SHA256), for data that comes through digest_update_part. */
struct digest *digest_new_for_parts(void);
/* As digest_update, and also writes the SHA-256 of just these bytes. */
void digest_update_part(struct digest *d, const void *data, size_t size, uint8_t part_out[32]);
/* As digest_final, but more data may follow. Only for a digest of digest_new. */
void digest_so_far(const struct digest *d, uint8_t *out);

#endif
