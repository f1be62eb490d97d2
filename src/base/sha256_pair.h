/* SHA-256 (FIPS 180-4) with the SHA instructions of x86-64, for digest.c. OpenSSL cannot compute
 * two digests of the same bytes at once. */
#ifndef BASE_SHA256_PAIR_H
#define BASE_SHA256_PAIR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SHA256_PAIR_BLOCK = 64 };

struct sha256_pair {
    uint32_t state[8];
    uint64_t bytes;
    uint8_t tail[SHA256_PAIR_BLOCK]; /* the bytes after the last whole block */
};

/* Whether this processor can run the other functions. */
bool sha256_pair_possible(void);
void sha256_pair_init(struct sha256_pair *s);
void sha256_pair_update(struct sha256_pair *s, const void *data, size_t size);
/* The same, and also writes the digest of just these bytes. That is fast if the earlier bytes were
 * whole blocks. */
void sha256_pair_update_part(struct sha256_pair *s, const void *data, size_t size,
                             uint8_t part_out[32]);
void sha256_pair_final(struct sha256_pair *s, uint8_t out[32]);

#endif
