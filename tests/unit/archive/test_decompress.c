/* Streams packed by the three libraries themselves, unpacked in pieces of every size; damaged and
 * short ones. */
#include "test.h"

#include <lzma.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

#include "archive/decompress.h"

enum { SIZE = 300000, ROOM = SIZE * 2, MAGIC = 6 };

struct bytes {
    uint8_t data[ROOM];
    size_t size;
};

static uint8_t plain[SIZE];

static void fill(void)
{
    uint32_t seed = 7;
    for (size_t i = 0; i < SIZE; i++) {
        seed = seed * 1664525u + 1013904223u;
        plain[i] = (i / 1000) % 3 == 0 ? 0 : (uint8_t)(seed >> 24);
    }
}

static void pack(enum unpack_kind kind, const uint8_t *data, size_t size, struct bytes *out)
{
    size_t at = 0;
    if (kind == UNPACK_GZIP) {
        z_stream z = {.next_in = (Bytef *)(uintptr_t)data, .avail_in = (uInt)size};
        check(deflateInit2(&z, 6, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) == Z_OK);
        z.next_out = out->data + out->size;
        z.avail_out = (uInt)(ROOM - out->size);
        check(deflate(&z, Z_FINISH) == Z_STREAM_END);
        out->size = ROOM - z.avail_out;
        (void)deflateEnd(&z);
    } else if (kind == UNPACK_XZ) {
        at = out->size;
        check(lzma_easy_buffer_encode(6, LZMA_CHECK_CRC64, NULL, data, size, out->data, &at,
                                      ROOM) == LZMA_OK);
        out->size = at;
    } else {
        ZSTD_CCtx *z = ZSTD_createCCtx();
        check(
            !ZSTD_isError(ZSTD_CCtx_setParameter(z, ZSTD_c_checksumFlag, 1))); /* as `zstd` does */
        at = ZSTD_compress2(z, out->data + out->size, ROOM - out->size, data, size);
        check(!ZSTD_isError(at));
        (void)ZSTD_freeCCtx(z);
        out->size += at;
    }
}

/* Everything in steps of @in_max and @out_max bytes. */
static int unpack_all(enum unpack_kind kind, const struct bytes *packed, size_t in_max,
                      size_t out_max, struct bytes *out, bool *ended)
{
    struct decompress *u = NULL;
    uint8_t *step = malloc(out_max);
    check_ok(decompress_new(kind, &u));
    int rv = 0;
    size_t at = 0;
    out->size = 0;
    while (rv == 0) {
        size_t left = packed->size - at < in_max ? packed->size - at : in_max, given = left;
        const void *in = packed->data + at;
        size_t made = out_max;
        rv = decompress_step(u, &in, &left, step, &made);
        check(made <= out_max && left <= given);
        at += given - left;
        if (rv == 0 && made == 0 && left == given) {
            break;
        }
        check(out->size + made <= ROOM);
        memcpy(out->data + out->size, step, made);
        out->size += made;
    }
    *ended = decompress_ended(u) && at == packed->size;
    decompress_free(u);
    free(step);
    return rv;
}

static const enum unpack_kind kinds[] = {UNPACK_GZIP, UNPACK_XZ, UNPACK_ZSTD};
static struct bytes packed, out;

static void what_was_packed_comes_out_in_steps_of_any_size(void **state)
{
    (void)state;
    static const size_t steps[][2] = {{SIZE, SIZE * 2}, {1000, 70000}, {1, 4096}, {65536, 100}};
    bool ended;
    fill();
    for (size_t k = 0; k < array_len(kinds); k++) {
        packed.size = 0;
        pack(kinds[k], plain, SIZE, &packed);
        check_int(unpack_detect(packed.data, MAGIC), kinds[k]);
        for (size_t s = 0; s < array_len(steps); s++) {
            check_ok(unpack_all(kinds[k], &packed, steps[s][0], steps[s][1], &out, &ended));
            check(ended);
            check_int(out.size, SIZE);
            check(memcmp(out.data, plain, SIZE) == 0);
        }
    }
    check_int(unpack_detect("", 0), UNPACK_NONE);
    check_int(unpack_detect("QFI\xfb\0\0", 6), UNPACK_NONE);
    check_int(unpack_detect("\x1f\x8b", 2), UNPACK_NONE);
}

static void several_streams_behind_one_another_are_one(void **state)
{
    (void)state;
    bool ended;
    for (size_t k = 0; k < array_len(kinds); k++) {
        packed.size = 0;
        pack(kinds[k], plain, 100000, &packed);
        pack(kinds[k], plain + 100000, 100000, &packed);
        check_ok(unpack_all(kinds[k], &packed, 777, 5000, &out, &ended));
        check(ended && out.size == 200000 && memcmp(out.data, plain, out.size) == 0);
    }
}

static void zeros_may_fill_up_the_last_block(void **state)
{
    (void)state;
    bool ended;
    for (size_t k = 0; k < 2; k++) { /* zstd has no such padding */
        packed.size = 0;
        pack(kinds[k], plain, 50000, &packed);
        memset(packed.data + packed.size, 0, 4096);
        packed.size += 4096;
        check_ok(unpack_all(kinds[k], &packed, 777, 5000, &out, &ended));
        check(ended && out.size == 50000 && memcmp(out.data, plain, out.size) == 0);
        packed.data[packed.size++] = 'x';
        int rv = unpack_all(kinds[k], &packed, 777, 5000, &out, &ended);
        check((rv == 0 && ended) == (kinds[k] == UNPACK_GZIP)); /* it may be a signature */
    }
}

/* As gzip and xz do. */
static void after_zeros_a_stream_of_xz_may_follow_but_none_of_gzip(void **state)
{
    (void)state;
    static const size_t steps[] = {1, 777, ROOM};
    bool ended;
    for (size_t i = 0; i < 2 * array_len(steps); i++) {
        enum unpack_kind kind = kinds[i % 2];
        packed.size = 0;
        pack(kind, plain, 50000, &packed);
        memset(packed.data + packed.size, 0, 8);
        packed.size += 8;
        pack(kind, plain + 50000, 50000, &packed);
        int rv = unpack_all(kind, &packed, steps[i / 2], 5000, &out, &ended);
        check_code(rv, kind == UNPACK_XZ ? 0 : TSR_ECORRUPT);
        check_int(out.size, kind == UNPACK_XZ ? 100000 : 50000);
        check(memcmp(out.data, plain, out.size) == 0);
    }
}

static void short_and_damaged_streams_never_look_whole(void **state)
{
    (void)state;
    bool ended;
    for (size_t k = 0; k < array_len(kinds); k++) {
        packed.size = 0;
        pack(kinds[k], plain, 50000, &packed);
        size_t whole = packed.size;
        for (size_t cut = 0; cut < whole; cut += 1 + cut / 9) {
            packed.size = cut;
            int rv = unpack_all(kinds[k], &packed, 4096, 70000, &out, &ended);
            check(rv != 0 || !ended || cut == 0);
        }
        packed.size = whole;
        for (size_t n = 0; n < 60; n++) {
            size_t at = MAGIC + n * (whole - MAGIC) / 61;
            packed.data[at] ^= 0x20;
            int rv = unpack_all(kinds[k], &packed, 4096, 70000, &out, &ended);
            bool same = out.size == 50000 && memcmp(out.data, plain, out.size) == 0;
            check(rv != 0 || !ended || same);
            packed.data[at] ^= 0x20;
        }
        packed.data[packed.size] = 'x';
        packed.size++;
        int rv = unpack_all(kinds[k], &packed, 4096, 70000, &out, &ended);
        check((rv == 0 && ended) == (kinds[k] == UNPACK_GZIP)); /* it may be a signature */
    }
}

/* --- memory --------------------------------------------------------------------------------- */

/* A packer says how much memory its reader needs. Here a small stream asks for much. */
static void ask_xz(uint8_t dictionary)
{
    enum { BLOCK = 12 }; /* behind the header of the stream */
    packed.size = 0;
    pack(UNPACK_XZ, plain, 5000, &packed);
    uint8_t *block = packed.data + BLOCK, *filter = block;
    size_t size = (block[0] + 1u) * 4 - 4; /* without its sum */
    while (filter[0] != 0x21 || filter[1] != 1) {
        filter++;
    }
    filter[2] = dictionary;
    uint32_t sum = lzma_crc32(block, size, 0);
    memcpy(block + size, &sum, sizeof(sum));
}

static void ask_zstd(uint8_t window)
{
    const uint8_t empty[] = {0x28, 0xb5, 0x2f, 0xfd, 0, window, 1, 0, 0};
    memcpy(packed.data, empty, sizeof(empty));
    packed.size = sizeof(empty);
}

static void what_needs_too_much_memory_is_not_called_damaged(void **state)
{
    (void)state;
    bool ended;
    ask_xz(28); /* 64 MiB, as by `xz -9` */
    check_ok(unpack_all(UNPACK_XZ, &packed, 777, 5000, &out, &ended));
    check(ended && out.size == 5000);
    ask_xz(30);
    check_code(unpack_all(UNPACK_XZ, &packed, 777, 5000, &out, &ended), TSR_ETOOBIG);
    ask_zstd((27 - 10) << 3); /* as by `zstd --long` */
    check_ok(unpack_all(UNPACK_ZSTD, &packed, 777, 5000, &out, &ended));
    check(ended && out.size == 0);
    ask_zstd((28 - 10) << 3);
    check_code(unpack_all(UNPACK_ZSTD, &packed, 777, 5000, &out, &ended), TSR_ETOOBIG);
}

TEST_MAIN(cmocka_unit_test(what_was_packed_comes_out_in_steps_of_any_size),
          cmocka_unit_test(several_streams_behind_one_another_are_one),
          cmocka_unit_test(zeros_may_fill_up_the_last_block),
          cmocka_unit_test(after_zeros_a_stream_of_xz_may_follow_but_none_of_gzip),
          cmocka_unit_test(short_and_damaged_streams_never_look_whole),
          cmocka_unit_test(what_needs_too_much_memory_is_not_called_damaged))
