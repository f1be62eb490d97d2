/* Frames of zstd in memory: whole ones, damaged ones, and those of another size. */
#include "test.h"

#include <stdlib.h>

#include "tessera/sys/compress.h"

enum { SIZE = 100000 };
static char plain[SIZE], out[SIZE + 1];

static void fill(unsigned values)
{
    uint64_t x = 1;
    for (size_t i = 0; i < SIZE; i++) {
        x = x * 6364136223846793005u + 1442695040888963407u;
        plain[i] = (char)((x >> 40) % values);
    }
}

static void data_comes_back_and_fits_the_bound(void **state)
{
    (void)state;
    static const unsigned values[] = {1, 4, 256};
    for (size_t i = 0; i < array_len(values); i++) {
        char *frame = NULL;
        size_t size = 0;
        fill(values[i]);
        check_ok(compress_frame(plain, SIZE, &frame, &size));
        check(size <= (values[i] < 256 ? SIZE / 2 : compress_bound(SIZE)));
        check_ok(compress_unpack(frame, size, out, SIZE));
        check_mem(out, plain, SIZE);
        free(frame);
    }
}

static void a_short_frame_or_another_size_is_refused(void **state)
{
    (void)state;
    char *frame = NULL;
    size_t size = 0;
    fill(4);
    check_ok(compress_frame(plain, SIZE, &frame, &size));
    check_code(compress_unpack(frame, size, out, SIZE - 1), TSR_ECORRUPT);
    check_code(compress_unpack(frame, size, out, SIZE + 1), TSR_ECORRUPT);
    for (size_t cut = 0; cut < size; cut += 997) {
        check_code(compress_unpack(frame, cut, out, SIZE), TSR_ECORRUPT);
    }
    check_code(compress_unpack(plain, SIZE, out, SIZE), TSR_ECORRUPT);
    free(frame);
}

TEST_MAIN(cmocka_unit_test(data_comes_back_and_fits_the_bound),
          cmocka_unit_test(a_short_frame_or_another_size_is_refused))
