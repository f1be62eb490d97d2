/* A memory of what happened lately, for many threads without a lock. It is a fixed table of 64-bit
 * words. Each word is a fingerprint of {chunk, file stamp} with a time. We use it for "was
 * verified" (time in minutes) and for "was read" (time in MiB that were read since).
 *
 * A word is read and written as a whole, so no reader sees half of it. The table consists of sets
 * of four words, and the oldest word of a set is replaced. Forgetting a word only costs another
 * hash or read. A false match needs two stamps of one chunk with equal 40-bit keyed fingerprints in
 * one set, and it only hides damage until the next scrub. Thread: any. */
#ifndef CHUNK_STAMPS_H
#define CHUNK_STAMPS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/id.h"

struct stamps {
    _Atomic uint64_t *words;
    _Atomic uint32_t *crcs; /* one for each word */
    size_t sets;            /* power of two */
    uint64_t key;
};

/* @entries is rounded up to a power of two. */
int stamps_init(struct stamps *s, size_t entries, uint64_t key);
void stamps_free(struct stamps *s);
/* @now is any counter that never decreases. Its low 24 bits are kept. */
void stamps_put(struct stamps *s, const struct chunk_id *id, const uint64_t stamp[4], uint64_t now);
void stamps_forget(struct stamps *s, const struct chunk_id *id, const uint64_t stamp[4]);
/* Whether it was noted at most @age_max (< 2^23) ago. */
bool stamps_has(struct stamps *s, const struct chunk_id *id, const uint64_t stamp[4], uint64_t now,
                uint64_t age_max);

/* Like stamps_put, and remembers the file's CRC as well. */
void stamps_put_crc(struct stamps *s, const struct chunk_id *id, const uint64_t stamp[4],
                    uint64_t now, uint32_t crc);
/* Whether it was noted with this CRC. A word and its CRC are written one after the other, so false
 * is no evidence of damage. */
bool stamps_has_crc(struct stamps *s, const struct chunk_id *id, const uint64_t stamp[4],
                    uint32_t crc);

#endif
