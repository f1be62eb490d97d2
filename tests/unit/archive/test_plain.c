/* What must not pass for a disk after unpacking, in whatever pieces it arrives. */
#include "test.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/archive/plain.h"

enum { SIZE = 400000, ZIP_END = 22 };

static uint8_t data[SIZE];

/* @words: of the refusal, or NULL. */
static void check_verdict(size_t size, const char *words)
{
    for (uint64_t round = 0, seed = 1; round < 20; round++) {
        struct plain *p = calloc(1, sizeof(*p));
        struct err err = {0};
        int rv = 0;
        for (size_t at = 0, n; rv == 0 && at < size; at += n) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            n = 1 + (seed >> 33) % (UINT64_C(2) << round);
            n = n < size - at ? n : size - at;
            rv = plain_write(p, data + at, n, &err);
        }
        check_code(rv != 0 ? rv : plain_end(p, &err), words != NULL ? TSR_EMEDIA : 0);
        check(words == NULL || strstr(err.msg, words) != NULL);
        free(p);
    }
}

static void fill(uint8_t byte, const char *head)
{
    memset(data, byte, sizeof(data));
    for (size_t n = 0; head[n] != 0; n++) {
        data[n] = (uint8_t)head[n];
    }
}

static void put_zip_end(uint8_t part, size_t comment, size_t behind)
{
    uint8_t record[ZIP_END] = {
        'P', 'K', 5, 6, part, [20] = (uint8_t)comment, (uint8_t)(comment >> 8)};
    memcpy(data + SIZE - behind - comment - ZIP_END, record, ZIP_END);
}

static void the_beginning_and_the_size_reveal_some(void **state)
{
    (void)state;
    fill(0, "");
    check_verdict(0, "it is empty");
    check_verdict(1024, "an empty tar");
    check_verdict(10240, "an empty tar");
    check_verdict(SIZE, NULL);
    data[10239] = 1;
    check_verdict(10240, NULL);
    fill(' ', "<html>");
    check_verdict(9, "an HTML page");
    check_verdict(SIZE, "an HTML page");
    fill(1, "LZIP");
    check_verdict(SIZE, "lzip");
}

static void only_its_end_reveals_a_zip_behind_other_data(void **state)
{
    (void)state;
    fill(1, "");
    put_zip_end(2, 0, 0);
    check_verdict(SIZE, "the last part of a split zip");
    fill(1, "");
    put_zip_end(0, 65535, 0);
    check_verdict(SIZE, "behind other data");
    fill(1, "");
    put_zip_end(0, 0, 9000);
    check_verdict(SIZE, NULL);
    fill(1, "MZ");
    put_zip_end(0, 0, 9000);
    check_verdict(SIZE, "behind other data");
}

TEST_MAIN(cmocka_unit_test(the_beginning_and_the_size_reveal_some),
          cmocka_unit_test(only_its_end_reveals_a_zip_behind_other_data))
