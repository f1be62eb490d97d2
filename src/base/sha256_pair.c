/* Each round of SHA-256 needs the result of the one before, so the processor mostly waits. The
 * rounds of a second digest fill these gaps. If both digests take the same blocks, they also share
 * the message schedule. */
#include "base/sha256_pair.h"

#include <string.h>

#include "base/processor.h"
#include "tessera/base/assert.h"

enum { BLOCK = SHA256_PAIR_BLOCK, LENGTH_BYTES = 8 };

#if defined(__x86_64__)
#include <immintrin.h>

#define WITH_SHA __attribute__((target("sha,sse4.1")))

static const uint32_t round_constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

/* The eight words of a state, in the order that the instructions want. */
struct lane {
    __m128i abef, cdgh;
};

WITH_SHA static inline __m128i load(const void *from)
{
    return _mm_loadu_si128(from);
}

WITH_SHA static inline struct lane lane_load(const uint32_t state[8])
{
    __m128i cdab = _mm_shuffle_epi32(load(state), 0xb1);
    __m128i efgh = _mm_shuffle_epi32(load(state + 4), 0x1b);
    return (struct lane){_mm_alignr_epi8(cdab, efgh, 8), _mm_blend_epi16(efgh, cdab, 0xf0)};
}

WITH_SHA static inline void lane_store(struct lane l, uint32_t state[8])
{
    __m128i feba = _mm_shuffle_epi32(l.abef, 0x1b), dchg = _mm_shuffle_epi32(l.cdgh, 0xb1);
    _mm_storeu_si128((void *)state, _mm_blend_epi16(feba, dchg, 0xf0));
    _mm_storeu_si128((void *)(state + 4), _mm_alignr_epi8(dchg, feba, 8));
}

WITH_SHA static inline struct lane lane_add(struct lane a, struct lane b)
{
    return (struct lane){_mm_add_epi32(a.abef, b.abef), _mm_add_epi32(a.cdgh, b.cdgh)};
}

/* The words 4 * @step to 4 * @step + 3 of the schedule. @w has the sixteen before them. */
WITH_SHA static inline __m128i schedule(const __m128i w[4], const uint8_t *block, size_t step)
{
    if (step < 4) {
        const __m128i big_endian = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
        return _mm_shuffle_epi8(load(block + 16 * step), big_endian);
    }
    __m128i last = w[(step + 3) % 4], sum = _mm_sha256msg1_epu32(w[step % 4], w[(step + 1) % 4]);
    sum = _mm_add_epi32(sum, _mm_alignr_epi8(last, w[(step + 2) % 4], 4));
    return _mm_sha256msg2_epu32(sum, last);
}

/* Adds @count blocks to two states. */
WITH_SHA static void add_blocks(uint32_t first[8], uint32_t second[8], const uint8_t *block,
                                size_t count)
{
    struct lane a = lane_load(first), b = lane_load(second);
    for (; count > 0; count--, block += BLOCK) {
        const struct lane a_before = a, b_before = b;
        __m128i w[4] = {0};
#pragma GCC unroll 16
        for (size_t step = 0; step < 16; step++) {
            w[step % 4] = schedule(w, block, step);
            __m128i words = _mm_add_epi32(w[step % 4], load(round_constants + 4 * step));
            a.cdgh = _mm_sha256rnds2_epu32(a.cdgh, a.abef, words);
            b.cdgh = _mm_sha256rnds2_epu32(b.cdgh, b.abef, words);
            words = _mm_shuffle_epi32(words, 0x0e);
            a.abef = _mm_sha256rnds2_epu32(a.abef, a.cdgh, words);
            b.abef = _mm_sha256rnds2_epu32(b.abef, b.cdgh, words);
        }
        a = lane_add(a, a_before);
        b = lane_add(b, b_before);
    }
    lane_store(a, first);
    lane_store(b, second);
}
#else
static void add_blocks(uint32_t first[8], uint32_t second[8], const uint8_t *block, size_t count)
{
    (void)first;
    (void)second;
    (void)block;
    (void)count;
    tsr_assert(sha256_pair_possible());
}
#endif

bool sha256_pair_possible(void)
{
    return processor_has(PROCESSOR_SHA);
}

void sha256_pair_init(struct sha256_pair *s)
{
    *s = (struct sha256_pair){.state = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f,
                                        0x9b05688c, 0x1f83d9ab, 0x5be0cd19}};
}

void sha256_pair_update(struct sha256_pair *s, const void *data, size_t size)
{
    uint32_t unused[8] = {0};
    for (const uint8_t *p = data; size > 0;) {
        size_t held = s->bytes % BLOCK, n = size < BLOCK - held ? size : BLOCK - held;
        if (n == BLOCK) {
            n = size - size % BLOCK;
            add_blocks(s->state, unused, p, n / BLOCK);
        } else {
            memcpy(s->tail + held, p, n);
            add_blocks(s->state, unused, s->tail, (held + n) / BLOCK);
        }
        s->bytes += n;
        p += n;
        size -= n;
    }
}

void sha256_pair_update_part(struct sha256_pair *s, const void *data, size_t size,
                             uint8_t part_out[32])
{
    struct sha256_pair part;
    const uint8_t *rest = data;
    sha256_pair_init(&part);
    if (s->bytes % BLOCK == 0 && size >= BLOCK) {
        add_blocks(s->state, part.state, rest, size / BLOCK);
        part.bytes = size - size % BLOCK;
        s->bytes += part.bytes;
        rest += part.bytes;
        size %= BLOCK;
    }
    sha256_pair_update(s, rest, size);
    sha256_pair_update(&part, rest, size);
    sha256_pair_final(&part, part_out);
}

void sha256_pair_final(struct sha256_pair *s, uint8_t out[32])
{
    uint8_t end[BLOCK + LENGTH_BYTES] = {0x80};
    size_t padding = BLOCK - (s->bytes + LENGTH_BYTES) % BLOCK;
    for (size_t i = 0; i < LENGTH_BYTES; i++) {
        end[padding + i] = (uint8_t)(s->bytes * 8 >> (56 - 8 * i));
    }
    sha256_pair_update(s, end, padding + LENGTH_BYTES);
    tsr_assert(s->bytes % BLOCK == 0);
    for (size_t i = 0; i < 32; i++) {
        out[i] = (uint8_t)(s->state[i / 4] >> (24 - 8 * (i % 4)));
    }
}
