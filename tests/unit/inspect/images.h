/* Images for the tests of the inspection: made by hand, and run through it in pieces. */
#ifndef TEST_INSPECT_IMAGES_H
#define TEST_INSPECT_IMAGES_H

#include "test.h"

#include <stdlib.h>

#include "tessera/base/digest.h"
#include "tessera/inspect.h"

struct bytes {
    uint8_t *data;
    size_t size;
};

static inline struct bytes zeros(size_t size)
{
    struct bytes b = {calloc(1, size + 1), size};
    check(b.data != NULL);
    return b;
}

static inline void put(struct bytes b, size_t at, const void *data, size_t size)
{
    check(at + size <= b.size);
    memcpy(b.data + at, data, size);
}

static inline void put_be(struct bytes b, size_t at, uint64_t v, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        b.data[at + i] = (uint8_t)(v >> 8 * (size - 1 - i));
    }
}

static inline void put_le(struct bytes b, size_t at, uint64_t v, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        b.data[at + i] = (uint8_t)(v >> 8 * i);
    }
}

/* Runs the data through in pieces of @piece bytes. */
static inline int run(const char *format, const char *container, struct bytes b, size_t piece,
                      int64_t *virtual_size, struct err *err)
{
    struct inspect *i = inspect_new(format, container);
    check(i != NULL);
    int rv = 0;
    *virtual_size = -1;
    for (size_t at = 0; at < b.size && rv == 0; at += piece) {
        rv = inspect_write(i, b.data + at, b.size - at < piece ? b.size - at : piece, err);
    }
    if (rv == 0) {
        rv = inspect_finish(i, b.size, virtual_size, err);
    }
    inspect_free(i);
    return rv;
}

/* As a reader that leaves out what is not wanted. */
static inline int run_jumping(const char *format, struct bytes b, int64_t *virtual_size,
                              struct err *err)
{
    struct inspect *i = inspect_new(format, "bare");
    check(i != NULL);
    int rv = 0;
    uint64_t at;
    *virtual_size = -1;
    while (rv == 0 && (at = inspect_wants(i, b.size)) < b.size) {
        inspect_skip(i, at);
        rv = inspect_write(i, b.data + at, b.size - at < 1000 ? b.size - at : 1000, err);
    }
    if (rv == 0) {
        rv = inspect_finish(i, b.size, virtual_size, err);
    }
    inspect_free(i);
    return rv;
}

/* The answer must not depend on how the stream is cut. */
static inline void expect(const char *format, struct bytes b, int want, int64_t want_size,
                          const char *message)
{
    static const size_t pieces[] = {1 << 20, 65536, 4096, 511, 512, 513, 7, 1};
    for (size_t p = 0; p < array_len(pieces); p++) {
        struct err err = {0};
        int64_t size;
        int rv = run(format, "bare", b, pieces[p], &size, &err);
        if (rv != want) {
            print_error("%s in pieces of %zu: %s\n", format, pieces[p], err.msg);
        }
        check_code(rv, want);
        if (rv == 0) {
            check_int(size, want_size);
        } else if (message != NULL) {
            check(strncmp(err.msg, message, strlen(message)) == 0);
        }
    }
    struct err err = {0};
    int64_t size;
    check_code(run_jumping(format, b, &size, &err), want);
    check(want != 0 || size == want_size);
}

static const char unsafe[] = "Image failed safety checks";

static inline struct bytes qcow2(unsigned version, uint64_t backing, uint64_t features)
{
    struct bytes b = zeros(70000);
    put(b, 0, "QFI\xfb", 4);
    put_be(b, 4, version, 4);
    put_be(b, 8, backing, 8);
    put_be(b, 24, 1 << 20, 8);
    put_be(b, 72, features, 8);
    return b;
}

static inline struct bytes vmdk(const char *descriptor, uint64_t sectors)
{
    struct bytes b = zeros(40000);
    put(b, 0, "KDMV", 4);
    put_le(b, 4, 1, 4);
    put_le(b, 12, 2048, 8);
    put_le(b, 28, 1, 8);
    put_le(b, 36, sectors, 8);
    put_le(b, 56, 21, 8);
    put(b, 512, descriptor, strlen(descriptor));
    return b;
}

static inline void vhdx_sum(struct bytes b)
{
    put_le(b, 196608 + 4, 0, 4);
    put_le(b, 196608 + 4, crc32c(0, b.data + 196608, 65536), 4);
}

static inline struct bytes vhdx(uint64_t region, uint64_t item)
{
    static const uint8_t metadata[16] = {0x06, 0xa2, 0x7c, 0x8b, 0x90, 0x47, 0x9a, 0x4b,
                                         0xb8, 0xfe, 0x57, 0x5f, 0x05, 0x0f, 0x88, 0x6e};
    static const uint8_t size[16] = {0x24, 0x42, 0xa5, 0x2f, 0x1b, 0xcd, 0x76, 0x48,
                                     0xb2, 0x11, 0x5d, 0xbe, 0xd8, 0x3b, 0xf4, 0xb8};
    struct bytes b = zeros(1 << 20);
    put(b, 0, "vhdxfile", 8);
    put(b, 196608, "regi", 4);
    put_le(b, 196608 + 8, 1, 4);
    put(b, 196608 + 16, metadata, 16);
    put_le(b, 196608 + 32, region, 8);
    if (region < b.size - 65536 - 8) {
        put(b, region, "metadata", 8);
        put_le(b, region + 10, 1, 2);
        put(b, region + 32, size, 16);
        put_le(b, region + 48, item, 4);
    }
    if (region < b.size && item < b.size - region - 8) {
        put_le(b, region + item, 5u << 20, 8);
    }
    vhdx_sum(b);
    return b;
}

static inline void partition(struct bytes b, unsigned n, uint8_t boot, uint8_t type, uint32_t lba)
{
    size_t at = 446 + n * 16;
    b.data[at] = boot;
    put(b, at + 1, "\x00\x02\x00", 3);
    b.data[at + 4] = type;
    put_le(b, at + 8, lba, 4);
}

/* Inspect @b as @format; *wrong and *nova as they are said after it. */
static inline int run_nova(const char *format, struct bytes b, bool strict, const char **wrong,
                           const char **nova)
{
    struct err err = {0};
    int64_t size;
    struct inspect *i = inspect_new(format, "bare");
    check(i != NULL);
    if (strict) {
        inspect_nova_strict(i);
    }
    int rv = inspect_write(i, b.data, b.size, &err);
    rv = rv == 0 ? inspect_finish(i, b.size, &size, &err) : rv;
    *wrong = inspect_wrong_raw(i).name;
    *nova = inspect_nova(i);
    inspect_free(i);
    return rv;
}

#endif
