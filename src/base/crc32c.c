/* CRC32C (Castagnoli, reflected polynomial 0x82f63b78): by the CPU's instructions where it has
 * them, else eight table look-ups for eight bytes ("slicing-by-8"). */
#include "base/crc32c.h"

#include <string.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif

#include "tessera/base/digest.h"

enum { STRIPE = 4096 };    /* see crc32c_sse42 */
enum { FOLD_BYTES = 256 }; /* see crc32c_avx512 */

static uint32_t table[8][256];
static uint32_t past_stripe[32];         /* what each bit of a CRC becomes after STRIPE zeros */
static uint32_t fold_first, fold_second; /* move each half of 16 bytes ahead by FOLD_BYTES */
static bool has_sse42, has_avx512;

/* Multiplies by x to the power of @bits, modulo the polynomial. The highest bit stands for 1. */
static uint32_t shift(uint32_t crc, int bits)
{
    for (int bit = 0; bit < bits; bit++) {
        crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x82f63b78u : 0);
    }
    return crc;
}

/* Before main, so that no thread sees half a table. */
__attribute__((constructor)) static void fill_table(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        table[0][i] = shift(i, 8);
    }
    for (uint32_t i = 0; i < 256; i++) {
        for (int k = 1; k < 8; k++) {
            table[k][i] = table[k - 1][i] >> 8 ^ table[0][table[k - 1][i] & 255];
        }
    }
    for (int bit = 0; bit < 32; bit++) {
        static const uint8_t zeros[STRIPE];
        past_stripe[bit] = ~crc32c_table(~(UINT32_C(1) << bit), zeros, STRIPE);
    }
    /* The first half is 64 bits further from the end. With reflected bits, a product of 64 and 32
     * bits that is read as 128 bits has gained 33 by itself. */
    fold_first = shift(UINT32_C(1) << 31, FOLD_BYTES * 8 + 64 - 33);
    fold_second = shift(UINT32_C(1) << 31, FOLD_BYTES * 8 - 33);
#if defined(__x86_64__)
    __builtin_cpu_init();
    has_sse42 = __builtin_cpu_supports("sse4.2") != 0;
    has_avx512 = has_sse42 && __builtin_cpu_supports("avx512f") != 0 &&
                 __builtin_cpu_supports("vpclmulqdq") != 0;
#endif
}

static uint64_t load_le64(const uint8_t *p)
{
    uint64_t v = 0;
    for (int i = 7; i >= 0; i--) { /* one load after optimisation, and right on any byte order */
        v = v << 8 | p[i];
    }
    return v;
}

uint32_t crc32c_table(uint32_t crc, const void *data, size_t size)
{
    const uint8_t *p = data;
    crc = ~crc;
    for (; size >= 8; size -= 8, p += 8) {
        uint64_t v = load_le64(p) ^ crc;
        crc = table[7][v & 255] ^ table[6][v >> 8 & 255] ^ table[5][v >> 16 & 255] ^
              table[4][v >> 24 & 255] ^ table[3][v >> 32 & 255] ^ table[2][v >> 40 & 255] ^
              table[1][v >> 48 & 255] ^ table[0][v >> 56];
    }
    for (; size > 0; size--, p++) {
        crc = crc >> 8 ^ table[0][(crc ^ *p) & 255];
    }
    return ~crc;
}

bool crc32c_has_sse42(void)
{
    return has_sse42;
}

bool crc32c_has_avx512(void)
{
    return has_avx512;
}

#if defined(__x86_64__)
static uint64_t load(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof(v));
    return v;
}

static uint64_t skip_stripe(uint64_t crc)
{
    uint64_t moved = 0;
    for (int bit = 0; bit < 32; bit++) {
        moved ^= past_stripe[bit] * (crc >> bit & 1);
    }
    return moved;
}

/* The instruction takes three cycles, but another one can begin in each. So long data is read as
 * three stripes side by side. A CRC is linear, so their results can be joined afterwards. */
__attribute__((target("sse4.2"))) uint32_t crc32c_sse42(uint32_t crc, const void *data, size_t size)
{
    const uint8_t *p = data;
    uint64_t wide = (uint32_t)~crc;
    const size_t stripe = STRIPE;
    for (; size >= 3 * stripe; size -= 3 * stripe, p += 3 * stripe) {
        uint64_t second = 0, third = 0;
        for (size_t at = 0; at < stripe; at += 8) {
            wide = __builtin_ia32_crc32di(wide, load(p + at));
            second = __builtin_ia32_crc32di(second, load(p + stripe + at));
            third = __builtin_ia32_crc32di(third, load(p + 2 * stripe + at));
        }
        wide = skip_stripe(skip_stripe(wide) ^ second) ^ third;
    }
    for (; size >= 8; size -= 8, p += 8) {
        wide = __builtin_ia32_crc32di(wide, load(p));
    }
    crc = (uint32_t)wide;
    for (; size > 0; size--, p++) {
        crc = __builtin_ia32_crc32qi(crc, *p);
    }
    return ~crc;
}

/* A CRC is a remainder, so a block of the data may be replaced by a product that leaves the same
 * one, and be added to the next block. This folds all whole blocks into one. */
__attribute__((target("avx512f,vpclmulqdq"))) uint32_t crc32c_avx512(uint32_t crc, const void *data,
                                                                     size_t size)
{
    const uint8_t *p = data;
    __m512i block[FOLD_BYTES / sizeof(__m512i)];
    if (size < 2 * sizeof(block)) {
        return crc32c_sse42(crc, data, size);
    }
    const __m512i factors = _mm512_broadcast_i32x4(_mm_set_epi64x(fold_second, fold_first));
    memcpy(block, p, sizeof(block));
    block[0] ^= _mm512_set_epi64(0, 0, 0, 0, 0, 0, 0, (uint32_t)~crc);
    size_t at = sizeof(block);
    while (size - at >= sizeof(block)) {
#pragma GCC unroll 4
        for (size_t i = 0; i < sizeof(block) / sizeof(block[0]); i++, at += sizeof(block[0])) {
            block[i] = _mm512_clmulepi64_epi128(block[i], factors, 0x00) ^
                       _mm512_clmulepi64_epi128(block[i], factors, 0x11) ^
                       _mm512_loadu_si512(p + at);
        }
    }
    crc = crc32c_sse42(UINT32_MAX, block, sizeof(block)); /* the block has the initial value */
    return crc32c_sse42(crc, p + at, size - at);
}
#else
uint32_t crc32c_sse42(uint32_t crc, const void *data, size_t size)
{
    return crc32c_table(crc, data, size);
}

uint32_t crc32c_avx512(uint32_t crc, const void *data, size_t size)
{
    return crc32c_table(crc, data, size);
}
#endif

uint32_t crc32c(uint32_t crc, const void *data, size_t size)
{
    if (has_avx512) {
        return crc32c_avx512(crc, data, size);
    }
    return has_sse42 ? crc32c_sse42(crc, data, size) : crc32c_table(crc, data, size);
}
