/* Large temporary files. */
#include "test.h"

#include <sys/stat.h>
#include <unistd.h>

#include "tessera/sys/scratch.h"

static void zeros_take_no_room_and_are_read_back(void **state)
{
    (void)state;
    enum { SIZE = (4 << 20) + 77, PARTS = 4 };
    static uint8_t data[SIZE], got[SIZE];
    struct stat file;
    int fd = scratch_open(test_dir());
    data[SIZE / 2] = 1;
    for (unsigned n = 0; n < PARTS; n++) {
        check_ok(scratch_append(fd, data, SIZE, 0));
    }
    check_ok(fstat(fd, &file));
    check(file.st_blocks * 512 < SIZE);
    for (uint64_t n = 0; n < PARTS; n++) {
        check_int(scratch_consume(fd, got, SIZE, n * SIZE), SIZE);
        check_mem(got, data, SIZE);
    }
    check_ok(close(fd));
}

TEST_MAIN(cmocka_unit_test(zeros_take_no_room_and_are_read_back))
