/* A read that hangs until the test lets it go. */
#include <semaphore.h>
#include <string.h>

#include "test.h"
#include "tessera/base/err.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/fs_guard.h"

static sem_t go, closed;

static long hanging_read(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset)
{
    (void)fs;
    (void)f;
    (void)offset;
    (void)sem_wait(&go);
    memset(data, 'x', size);
    return (long)size;
}

static void noting_close(struct fs *fs, struct fs_file *f)
{
    fs_real()->ops->close(fs, f);
    (void)sem_post(&closed);
}

static void a_late_call_fails_all_others_and_keeps_its_file(void **state)
{
    (void)state;
    static struct fs_ops ops;
    static struct fs inner = {&ops};
    struct fs_file *file;
    struct fs_stat st;
    char data[] = "mine";
    ops = *fs_real()->ops;
    ops.pread = hanging_read;
    ops.close = noting_close;
    check(sem_init(&go, 0, 0) == 0 && sem_init(&closed, 0, 0) == 0);
    struct fs *fs = fs_guard_new(&inner);
    check_ok(fs_open(fs, test_path(test_dir(), "file"), FS_WRITE | FS_CREATE, &file));
    check_ok(fs_guard_start(fs, 2, 40));
    check_int(fs_pread(fs, file, data, 4, 0), TSR_EIO);
    check(fs_guard_hung(fs));
    check_code(fs_fstat(fs, file, &st), TSR_EIO);
    fs_close(fs, file);
    clock_sleep_ms(20);
    check(sem_trywait(&closed) != 0);
    check(sem_post(&go) == 0 && sem_wait(&closed) == 0);
    check(!fs_guard_hung(fs));
    check_str(data, "mine");
    fs_guard_free(fs);
}

enum { DEADLINE_MS = 2000, QUEUED_READS = 20 };
static struct fs *busy;

static long slow_read(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset)
{
    (void)fs, (void)f, (void)offset;
    clock_sleep_ms(DEADLINE_MS / 15);
    memset(data, 'x', size);
    return (long)size;
}

static int sync_behind_reads(struct fs *fs, struct fs_file *f)
{
    char byte;
    (void)fs;
    for (unsigned i = 0; i < QUEUED_READS; i++) {
        (void)fs_pread(busy, f, &byte, 1, 0);
    }
    return 0;
}

static void a_call_that_waits_behind_slow_ones_is_not_late(void **state)
{
    (void)state;
    static const struct fs_ops ops = {.pread = slow_read, .sync = sync_behind_reads};
    static struct fs inner = {&ops};
    busy = fs_guard_new(&inner);
    check_ok(fs_guard_start(busy, 2, DEADLINE_MS));
    check_ok(fs_sync(busy, NULL));
    check_int(fs_guard_progress(busy).slow_calls, QUEUED_READS + 1);
    fs_guard_free(busy);
}

TEST_MAIN(cmocka_unit_test(a_call_that_waits_behind_slow_ones_is_not_late),
          cmocka_unit_test(a_late_call_fails_all_others_and_keeps_its_file))
