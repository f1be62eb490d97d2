/* The threads that hash and write a download. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/client/sink.h"
#include "test.h"

enum { SIZE = 11 * 1024 * 1024 + 17 };

static uint8_t data[SIZE], back[SIZE];

static size_t below(unsigned *seed, size_t limit)
{
    return (size_t)rand_r(seed) % limit;
}

static void check_digest(struct checksum_state *sum, size_t from)
{
    uint8_t got[DIGEST_MAX], want[DIGEST_MAX];
    digest_final(sum->digest, got);
    digest_of(DIGEST_SHA256, data + from, SIZE - from, want);
    check_mem(got, want, 32);
    check_int(sum->got, SIZE - from);
    checksum_free(sum);
}

static void data_arrives_whole_from_any_offset_and_zeros_stay_holes(void **state)
{
    (void)state;
    for (unsigned round = 0, seed = 1; round < 4; round++) {
        struct checksum_state sum = {.digest = digest_new(DIGEST_SHA256)};
        struct stat st;
        bool stream = round == 3;
        size_t from = round == 0 ? 0 : below(&seed, SIZE / 4);
        int fd = open(test_path(test_dir(), "part"), O_RDWR | O_CREAT, 0600);
        for (size_t at = 0; at < SIZE; at += 1000) {
            memset(data + at, (int)(1 + at % 251), SIZE - at < 1000 ? SIZE - at : 1000);
        }
        memset(data + SIZE / 4 + below(&seed, SIZE / 4), 0, SIZE / 2);
        check_int(write(fd, data, from), from);
        struct sink *s = sink_open(fd, stream ? SINK_STREAM : (int64_t)from, &sum);
        for (size_t at = from, n; at < SIZE; at += n) {
            n = below(&seed, round == 1 ? SIZE / 2 : 70000);
            n = n < SIZE - at ? n : SIZE - at;
            check_ok(sink_add(s, data + at, n));
        }
        check_ok(sink_close(s));
        check_digest(&sum, from);
        check(ftruncate(fd, SIZE) == 0 && fstat(fd, &st) == 0);
        check(stream || st.st_blocks * 512 < SIZE * 3 / 4);
        check_int(pread(fd, back, SIZE, 0), SIZE);
        check(memcmp(back, data, SIZE) == 0);
        check_ok(close(fd));
    }
}

static void a_reader_gets_the_bytes_of_a_source_that_falls_silent(void **state)
{
    struct checksum_state sum = {0};
    char got[8] = "";
    int ends[2];
    (void)state;
    check_ok(pipe2(ends, O_NONBLOCK));
    struct sink *s = sink_open(ends[1], SINK_STREAM, &sum);
    check_ok(sink_add(s, "first", 5));
    for (unsigned tries = 0; read(ends[0], got, sizeof(got) - 1) < 0 && tries < 3000; tries++) {
        sink_flush_old(s);
        (void)usleep(10 * 1000);
    }
    check_str(got, "first");
    check_ok(sink_close(s));
    check(close(ends[0]) == 0 && close(ends[1]) == 0);
}

static void a_failed_write_is_reported_also_if_it_is_the_last(void **state)
{
    struct checksum_state sum = {0};
    int fd = open(test_path(test_dir(), "part"), O_RDONLY | O_CREAT, 0600);
    (void)state;
    memset(data, 1, SIZE);
    struct sink *s = sink_open(fd, 0, &sum);
    check_int(sink_add(s, data, SIZE), EBADF);
    check_int(sink_close(s), EBADF);
    s = sink_open(fd, SINK_STREAM, &sum);
    check_ok(sink_add(s, data, 1));
    check_int(sink_close(s), EBADF);
    check_ok(close(fd));
}

TEST_MAIN(cmocka_unit_test(data_arrives_whole_from_any_offset_and_zeros_stay_holes),
          cmocka_unit_test(a_reader_gets_the_bytes_of_a_source_that_falls_silent),
          cmocka_unit_test(a_failed_write_is_reported_also_if_it_is_the_last))
