/* Whether the tables of a disk image name places behind its end. The scenario test_verdicts has
 * real images of all formats; here are the boundaries, and images that no program writes. */
#include "images.h"

enum { CLUSTER = 1 << 16, L1_AT = CLUSTER };

static struct inspect_verdict verdict_in_pieces(struct bytes b, size_t size, size_t piece,
                                                bool jump)
{
    struct err err = {0};
    int64_t virtual_size;
    struct inspect *i = inspect_new("raw", "bare");
    check(i != NULL);
    inspect_refuse_cut_off(i);
    for (uint64_t at = 0; (at = jump ? inspect_wants(i, size) : at) < size; at += piece) {
        if (jump) {
            inspect_skip(i, at);
        }
        check_ok(inspect_write(i, b.data + at, size - at < piece ? size - at : piece, &err));
    }
    int rv = inspect_finish(i, size, &virtual_size, &err);
    struct inspect_verdict v = *inspect_verdict(i);
    check_code(rv, v.cut_off ? TSR_EMEDIA : 0);
    inspect_free(i);
    return v;
}

/* The verdict on the first @size bytes, which must not depend on how they are read. */
static void expect_missing(struct bytes b, size_t size, uint64_t missing, bool certain)
{
    static const size_t pieces[] = {1 << 30, 4099, 13};
    for (size_t n = 0; n < 2 * array_len(pieces); n++) {
        struct inspect_verdict v = verdict_in_pieces(b, size, pieces[n / 2], n % 2 == 1);
        check_int(v.missing_bytes, missing);
        check_int(v.cut_off, certain);
    }
}

static struct bytes qcow2_with_tables(size_t size, unsigned bits, unsigned l1_count)
{
    struct bytes b = zeros(size);
    put(b, 0, "QFI\xfb\0\0\0\3", 8);
    put_be(b, 20, bits, 4);
    put_be(b, 36, l1_count, 4);
    put_be(b, 40, L1_AT, 8);
    return b;
}

static void only_data_behind_the_end_means_a_cut(void **state)
{
    (void)state;
    struct bytes b = qcow2_with_tables(4 * CLUSTER, 16, 1);
    put_be(b, L1_AT, 2 * CLUSTER, 8);
    put_be(b, 2 * CLUSTER, 3 * CLUSTER, 8);
    put_be(b, 2 * CLUSTER + 8, 9 * CLUSTER + 1, 8);    /* preallocated, and reads as zeros */
    put_be(b, 2 * CLUSTER + 16, 9 * CLUSTER + 512, 8); /* damaged */
    expect_missing(b, 4 * CLUSTER, 0, false);
    expect_missing(b, 3 * CLUSTER + 1, 0, false); /* the last cluster may be short */
    expect_missing(b, 3 * CLUSTER, CLUSTER, true);
    expect_missing(b, 2 * CLUSTER, CLUSTER, true); /* without the second table */
    expect_missing(b, CLUSTER, 8, true);
    put_be(b, 2 * CLUSTER + 24, UINT64_C(1) << 62 | (4 * CLUSTER + 7), 8); /* compressed */
    expect_missing(b, 4 * CLUSTER, 8, true);
    free(b.data);
}

/* Whichever table names the missing cluster, and in whichever order the tables lie. */
static void tables_are_read_in_any_order(void **state)
{
    (void)state;
    enum { COUNT = 61, SMALL = 512, FIRST = L1_AT + SMALL, SIZE = FIRST + COUNT * SMALL };
    for (size_t seed = 1; seed < COUNT; seed += 4) {
        struct bytes b = qcow2_with_tables(SIZE, 9, COUNT);
        for (size_t n = 0; n < COUNT; n++) {
            put_be(b, L1_AT + 8 * n, FIRST + n * seed % COUNT * SMALL, 8);
        }
        expect_missing(b, SIZE, 0, false);
        put_be(b, FIRST + seed * 7 % COUNT * SMALL + 8 * seed, SIZE, 8);
        expect_missing(b, SIZE, SMALL, true);
        free(b.data);
    }
}

static void entries_that_share_a_table_do_not_read_it_again(void **state)
{
    (void)state;
    enum { COUNT = 1 << 18, SIZE = L1_AT + 8 * COUNT + CLUSTER };
    struct bytes b = qcow2_with_tables(SIZE, 16, COUNT);
    for (size_t n = 0; n < COUNT; n++) {
        put_be(b, L1_AT + 8 * n, SIZE - CLUSTER, 8);
    }
    put_be(b, SIZE - 8, SIZE, 8);
    expect_missing(b, SIZE, CLUSTER, true);
    free(b.data);
}

static void an_iso_may_lack_its_padding(void **state)
{
    (void)state;
    struct bytes b = zeros(200 * 2048);
    put(b, 32768, "\001CD001", 6);
    put_le(b, 32768 + 80, 200, 4);
    put_le(b, 32768 + 128, 2048, 2);
    put(b, 510, "\x55\xaa", 2);
    partition(b, 0, 0x80, 0x17, 1 << 20); /* for a USB stick, which is larger */
    expect_missing(b, 200 * 2048, 0, false);
    expect_missing(b, 50 * 2048, 0, false);
    expect_missing(b, 49 * 2048, 151 * 2048, true);
    free(b.data);
}

static void partitions_beyond_the_end_are_reported_but_prove_nothing(void **state)
{
    (void)state;
    struct bytes b = zeros(100 * 512);
    put(b, 510, "\x55\xaa", 2);
    partition(b, 0, 0x80, 0x83, 40);
    put_le(b, 446 + 12, 60, 4);
    expect_missing(b, 100 * 512, 0, false);
    expect_missing(b, 90 * 512, 10 * 512, false);
    partition(b, 0, 0, 0xee, 1);
    put_le(b, 446 + 12, UINT32_MAX, 4);
    put(b, 512, "EFI PART", 8);
    put_le(b, 512 + 32, 1 << 20, 8); /* the backup of the table, which a shrunk disk has lost */
    put_le(b, 512 + 72, 2, 8);
    put_le(b, 512 + 80, 128, 4);
    put_le(b, 512 + 84, 128, 4);
    put(b, 1024 + 128, "type", 4);
    put_le(b, 1024 + 128 + 40, 99, 8);
    expect_missing(b, 100 * 512, 0, false);
    expect_missing(b, 99 * 512, 512, false);
    free(b.data);
}

TEST_MAIN(cmocka_unit_test(only_data_behind_the_end_means_a_cut),
          cmocka_unit_test(tables_are_read_in_any_order),
          cmocka_unit_test(entries_that_share_a_table_do_not_read_it_again),
          cmocka_unit_test(an_iso_may_lack_its_padding),
          cmocka_unit_test(partitions_beyond_the_end_are_reported_but_prove_nothing))
