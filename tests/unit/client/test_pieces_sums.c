/* The digests of a file's pieces, and how the command compares the file and the image with them. */
#include "test.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/transfer/pieces.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/id.h"
#include "tessera/base/sparse.h"

enum { PIECE = 2 * 65536, SIZE = 9 * PIECE + 17 };

static uint8_t data[SIZE];
static struct connection conn;
static struct file_range file;
static struct pieces p;

static int file_open(void **state)
{
    char path[] = "/tmp/tessera-sums-XXXXXX";
    (void)state;
    file = (struct file_range){.fd = mkstemp(path), .size = FILE_RANGE_ALL};
    p = (struct pieces){
        .conn = &conn, .file = {.ranges = &file, .count = 1}, .path = "the file", .size = SIZE};
    memset(data, 0, sizeof(data));
    return file.fd >= 0 && unlink(path) == 0 && ftruncate(file.fd, SIZE) == 0
               ? fstat(file.fd, &file.was)
               : -1;
}

static int file_close(void **state)
{
    (void)state;
    pieces_free(&p);
    return close(file.fd);
}

/* Writes one byte, and puts the time of modification back. */
static void poke(size_t at, uint8_t byte)
{
    const struct timespec times[] = {file.was.st_atim, file.was.st_mtim};
    struct stat now;
    data[at] = byte;
    check_int(pwrite(file.fd, &byte, 1, (off_t)at), 1);
    do { /* the clock of the file system is coarse */
        check(futimens(file.fd, times) == 0 && fstat(file.fd, &now) == 0);
    } while (memcmp(&now.st_ctim, &file.was.st_ctim, sizeof(now.st_ctim)) == 0);
}

static void hex_digest(enum digest_kind kind, const void *bytes, size_t size, char *out)
{
    uint8_t sum[DIGEST_MAX];
    digest_of(kind, bytes, size, sum);
    hex_encode(sum, digest_size(kind), out);
}

static size_t draw(size_t below)
{
    static uint64_t seed = 1;
    seed = seed * 6364136223846793005ULL + 1442695040888963407ULL;
    return (size_t)(seed >> 33) % below;
}

/* Holes, written zeros and data, in files that end anywhere. */
static void the_sums_are_those_of_the_bytes_however_they_are_stored(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 40; round++) {
        uint8_t sums[SIZE / PIECE + 1][SUM_BYTES];
        char want[DIGEST_TEXT];
        struct piece_sums got;
        size_t size = round % 2 == 0 ? SIZE - draw(SIZE) : PIECE * (1 + draw(9)), count = 0;
        for (size_t at = 0; at < size; at += PIECE) {
            digest_of(DIGEST_SHA256, data + at, size - at < PIECE ? size - at : PIECE,
                      sums[count++]);
        }
        hex_digest(DIGEST_SHA256, sums, count * SUM_BYTES, want);
        check_ok(piece_sums_read(&p.file, (int64_t)size, PIECE, 0, NULL, &got));
        check_int(got.count, count);
        check_mem(got.sha256, sums, count * SUM_BYTES);
        check_str(got.digest, want);
        piece_sums_free(&got);
        poke(draw(SIZE), (uint8_t)draw(2));
    }
}

enum { CHUNK = PIECE / 16 };

static void sum_by_chunks(const uint8_t *piece, size_t size, uint8_t out[SUM_BYTES])
{
    uint8_t names[PIECE / CHUNK][SUM_BYTES] = {0};
    size_t count = 0;
    for (size_t at = 0; at < size; at += CHUNK, count++) {
        size_t bytes = size - at < CHUNK ? size - at : CHUNK;
        if (!sparse_is_zero(piece + at, bytes)) {
            digest_of(DIGEST_SHA256, piece + at, bytes, names[count]);
        }
    }
    digest_of(DIGEST_SHA256, names, count * SUM_BYTES, out);
}

static void sums_by_chunks_are_the_same_with_and_without_batches(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 20; round++) {
        struct piece_sums got;
        size_t size = SIZE - draw(SIZE);
        (void)digest_batch_force(round % 2 == 0);
        check_ok(piece_sums_read(&p.file, (int64_t)size, PIECE, CHUNK, NULL, &got));
        for (size_t at = 0; at < size; at += PIECE) {
            size_t end = size - at < PIECE ? size : at + PIECE;
            uint8_t want[SUM_BYTES];
            char text[SUM_TEXT], again[DIGEST_TEXT];
            sum_by_chunks(data + at, end - at, want);
            check_mem(got.sha256[at / PIECE], want, SUM_BYTES);
            piece_sums_text(&got, at / PIECE, text);
            check_ok(piece_sums_read_one(&got, &p.file, (int64_t)at, (int64_t)end, again));
            check_str(again, text);
        }
        piece_sums_free(&got);
        for (unsigned i = 0; i < 10; i++) {
            poke(draw(SIZE), (uint8_t)draw(4));
        }
    }
}

/* Ranges anywhere in a file with holes, behind a head of any length. */
static void ranges_have_the_sums_of_their_bytes_as_a_stream(void **state)
{
    (void)state;
    static uint8_t joined[SIZE];
    for (unsigned round = 0; round < 60; round++) {
        struct file_range ranges[4];
        struct file_view view = {.ranges = ranges, .count = 1 + draw(4), .head = joined};
        size_t size = 0;
        for (size_t n = 0; n < view.count; n++) {
            size_t bytes = 1 + draw(SIZE / 4), at = draw(SIZE - bytes);
            ranges[n] =
                (struct file_range){.fd = file.fd, .offset = (int64_t)at, .size = (int64_t)bytes};
            memcpy(joined + size, data + at, bytes);
            size += bytes;
        }
        view.head_size = draw(2) * draw(size / 4 + 1);
        memset(joined, 'h', view.head_size);
        struct piece_sums got,
            want = {.piece_bytes = PIECE, .chunk_bytes = round % 2 == 0 ? CHUNK : 0};
        for (size_t at = 0; at < size; at += PIECE) {
            check_ok(piece_sums_add(&want, joined + at, size - at < PIECE ? size - at : PIECE,
                                    at + PIECE >= size));
        }
        check_ok(piece_sums_read(&view, (int64_t)size, PIECE, want.chunk_bytes, NULL, &got));
        check_str(got.digest, want.digest);
        piece_sums_free(&got);
        piece_sums_free(&want);
        poke(draw(SIZE), 1);
    }
}

static void verified_bytes_get_other_sums_only_if_they_are_unchanged(void **state)
{
    (void)state;
    check_int(pieces_hash(&p, PIECE, 0), 0);
    p.verified = true;
    check_int(pieces_hash(&p, PIECE, CHUNK), 0);
    poke(PIECE, 1);
    check_int(pieces_hash(&p, PIECE, 0), TSR_EIO);
}

static void a_file_that_is_too_short_or_unreadable_has_no_sums(void **state)
{
    (void)state;
    struct piece_sums got = {0};
    check_code(piece_sums_read(&p.file, SIZE + 1, PIECE, 0, NULL, &got),
               TSR_EEOF); /* ends in a hole */
    check_code(piece_sums_read(&p.file, SIZE + 1, PIECE, CHUNK, NULL, &got), TSR_EEOF);
    poke(SIZE - 1, 1);
    check_code(piece_sums_read(&p.file, SIZE + 1, PIECE, CHUNK, NULL, &got), TSR_EEOF);
    check_code(piece_sums_read(&p.file, SIZE + 1, PIECE, 0, NULL, &got), TSR_EEOF);
    check_code(piece_sums_read(&p.file, SIZE, 0, 0, NULL, &got), TSR_EINVAL);
    check(piece_sums_read(FILE_VIEW_OF(-1), SIZE, PIECE, 0, NULL, &got) < 0);
    check(got.sha256 == NULL);
}

static void one_other_byte_in_any_piece_that_has_arrived_is_found(void **state)
{
    (void)state;
    json_t *arrived = json_array();
    check_int(pieces_hash(&p, PIECE, 0), 0);
    for (size_t n = 0; n < p.sums.count; n++) {
        char text[SUM_TEXT];
        piece_sums_text(&p.sums, n, text);
        check_ok(json_array_append_new(arrived,
                                       json_pack("{s:i, s:s}", "piece", (int)n, "sha256", text)));
    }
    check(piece_sums_match(&p.sums, arrived));
    for (size_t n = 0; n < p.sums.count; n++) {
        struct piece_sums nearly;
        poke(n * PIECE + 16, 1);
        check_ok(piece_sums_read(&p.file, SIZE, PIECE, 0, NULL, &nearly));
        check(!piece_sums_match(&nearly, arrived));
        piece_sums_free(&nearly);
        poke(n * PIECE + 16, 0);
    }
    for (int64_t number = -1; number <= 10; number += 11) { /* the file has no such piece */
        check_ok(json_set_int(json_array_get(arrived, 0), "piece", number));
        check(!piece_sums_match(&p.sums, arrived));
    }
    json_decref(arrived);
}

static void the_data_decides_whether_a_file_has_changed(void **state)
{
    (void)state;
    check_int(pieces_hash(&p, PIECE, 0), 0);
    poke(5 * PIECE, 0);
    check_int(pieces_compare_file(&p), 0);
    poke(5 * PIECE, 1);
    check(!pieces_file_changed(&p));
    check_int(pieces_compare_digest(&p, p.sums.digest), TSR_ECONFLICT);
    check(p.changed && !p.foreign);
}

static void a_disk_is_read_again_although_its_times_are_the_same(void **state)
{
    (void)state;
    check_ok(close(file.fd));
    file.fd = open("/dev/urandom", O_RDONLY); /* a device whose data is never the same */
    check_ok(fstat(file.fd, &file.was));
    check_int(pieces_hash(&p, PIECE, 0), 0);
    check_int(pieces_compare_file(&p), TSR_ECONFLICT);
    check(p.changed);
}

static int compare_image(const char *algorithm, const char *value)
{
    json_t *image = json_pack("{s:s?, s:s?}", "os_hash_algo", algorithm, "os_hash_value", value);
    int rv = pieces_compare_image(&p, image);
    json_decref(image);
    return rv;
}

static void only_an_image_with_the_bytes_of_the_file_is_a_success(void **state)
{
    (void)state;
    char sha512[DIGEST_TEXT], other[DIGEST_TEXT];
    poke(PIECE, 1);
    check_int(pieces_hash(&p, PIECE, 0), 0);
    hex_digest(DIGEST_SHA512, data, SIZE, sha512);
    check_int(pieces_compare_digest(&p, p.sums.digest), 0);
    check_int(compare_image("sha512", sha512), 0);
    check_int(compare_image(NULL, NULL), TSR_ENOTSUP);
    p.confirmed = SIZE;
    check_int(compare_image(NULL, NULL), 0);
    p.resumed = true;
    check_int(compare_image("sha256", sha512), TSR_ENOTSUP);
    check(!p.foreign);
    data[SIZE - 1] = 1;
    hex_digest(DIGEST_SHA512, data, SIZE, other);
    check_int(compare_image("sha512", other), TSR_ECONFLICT);
    check(p.foreign && !p.changed);
    check_int(pieces_compare_digest(&p, other + 64), TSR_ECONFLICT);
}

/* The file changes behind the reader, so a second read would find other bytes. */
static void take_and_change(void *digest, const void *bytes, size_t size)
{
    digest_update(digest, bytes, size);
    check_int(pwrite(file.fd, "x", 1, 0), 1);
}

static void a_checksum_and_the_sums_are_of_the_same_bytes(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 20; round++) {
        struct piece_sums want,
            got = {.piece_bytes = PIECE, .chunk_bytes = round % 4 < 2 ? CHUNK : 0};
        uint8_t whole[DIGEST_MAX], taken[DIGEST_MAX];
        int64_t size = (int64_t)(round % 2 == 0 ? SIZE - draw(SIZE) : PIECE * (1 + draw(9)));
        struct digest *d = digest_new(DIGEST_SHA512);
        poke(0, (uint8_t)draw(2));
        poke(draw(SIZE), 1);
        digest_of(DIGEST_SHA512, data, (size_t)size, whole);
        check_ok(piece_sums_read(&p.file, size, PIECE, got.chunk_bytes, NULL, &want));
        check_ok(piece_sums_read_along(&got, &p.file, size, NULL, take_and_change, d));
        digest_final(d, taken);
        check_mem(taken, whole, sizeof(whole));
        check_int(got.count, want.count);
        check_str(got.digest, want.digest);
        piece_sums_free(&want);
        piece_sums_free(&got);

        got.piece_bytes = PIECE;
        digest_reset(d);
        check_code(piece_sums_read_along(&got, &p.file, SIZE + 1, NULL, take_and_change, d),
                   TSR_EEOF);
        check_int(got.count, 0);
        digest_free(d);
    }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, file_open, file_close)

TEST_MAIN(CASE(the_sums_are_those_of_the_bytes_however_they_are_stored),
          CASE(sums_by_chunks_are_the_same_with_and_without_batches),
          CASE(a_checksum_and_the_sums_are_of_the_same_bytes),
          CASE(ranges_have_the_sums_of_their_bytes_as_a_stream),
          CASE(verified_bytes_get_other_sums_only_if_they_are_unchanged),
          CASE(a_file_that_is_too_short_or_unreadable_has_no_sums),
          CASE(one_other_byte_in_any_piece_that_has_arrived_is_found),
          CASE(the_data_decides_whether_a_file_has_changed),
          CASE(a_disk_is_read_again_although_its_times_are_the_same),
          CASE(only_an_image_with_the_bytes_of_the_file_is_a_success))
