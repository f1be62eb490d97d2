/* The simulated file system keeps a total of its bytes and a hash table of its names. Whatever
 * happens to it, both must agree with what its directories list. */
#include <stdio.h>
#include <stdlib.h>

#include "sim_fs.h"
#include "test.h"

enum { SEEDS = 20, STEPS = 400, NAMES = 12, PATH_SIZE = 32, BYTES_MAX = 2000 };

static const char *const dirs[] = {"/a", "/b"};
static unsigned random_state;

static unsigned draw(unsigned below)
{
    return (unsigned)rand_r(&random_state) % below;
}

/* Both directories use the same names. */
static void path_of(unsigned number, char path[PATH_SIZE])
{
    (void)snprintf(path, PATH_SIZE, "%s/%u", dirs[number % 2], number / 2);
}

static void check_totals(struct fs *fs)
{
    int64_t bytes = 0;
    unsigned files = 0;
    for (unsigned n = 0; n < NAMES; n++) {
        char path[PATH_SIZE];
        struct fs_stat st;
        path_of(n, path);
        if (fs_stat(fs, path, &st) == 0) {
            bytes += st.size;
            files++;
        }
    }
    check_int(sim_fs_used(fs), bytes);
    check_int(sim_fs_count(fs, "/", NULL, 0), files);
}

static void change_file(struct fs *fs, const char *path)
{
    static const char data[BYTES_MAX] = "some bytes";
    struct fs_file *f;
    check_ok(fs_open(fs, path, FS_WRITE | FS_CREATE | (draw(3) == 0 ? FS_TRUNC : 0), &f));
    check_totals(fs);
    unsigned at = draw(BYTES_MAX);
    check_ok(draw(2) ? fs_pwrite(fs, f, data, draw(BYTES_MAX), at) : fs_truncate(fs, f, at));
    check_totals(fs);
    if (draw(2)) {
        check_ok(fs_sync(fs, f));
    }
    if (draw(4) == 0) { /* an open file keeps its space */
        uint64_t before = sim_fs_used(fs);
        check_ok(fs_unlink(fs, path));
        check_int(sim_fs_used(fs), before);
    }
    fs_close(fs, f);
}

/* Many steps name a file that is not there, and do nothing. */
static void take_step(struct fs *fs, struct fs *snapshot)
{
    char path[PATH_SIZE], other[PATH_SIZE];
    unsigned number = draw(NAMES);
    path_of(number, path);
    path_of((number + 2) % NAMES, other);
    switch (draw(12)) {
    case 0:
        (void)fs_rename(fs, path, other);
        break;
    case 1:
        (void)sim_fs_tamper(fs, path, draw(2) ? SIM_FS_CUT : SIM_FS_REMOVE, BYTES_MAX / 4);
        break;
    case 2:
        check_ok(fs_sync_dir(fs, dirs[number % 2]));
        break;
    case 3:
        sim_fs_crash(fs, number, SIM_FS_RANDOM);
        break;
    case 4:
        sim_fs_copy(snapshot, fs);
        break;
    case 5:
        sim_fs_copy(fs, snapshot);
        break;
    default:
        change_file(fs, path);
    }
}

static void the_totals_follow_every_change(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct fs *fs = sim_fs_new(seed), *snapshot = sim_fs_new(seed);
        random_state = seed;
        check_ok(fs_mkdir(snapshot, dirs[0]));
        check_ok(fs_mkdir(snapshot, dirs[1]));
        sim_fs_copy(fs, snapshot);
        for (unsigned step = 0; step < STEPS; step++) {
            take_step(fs, snapshot);
            check_totals(fs);
        }
        sim_fs_free(snapshot);
        sim_fs_free(fs);
    }
}

TEST_MAIN(cmocka_unit_test(the_totals_follow_every_change))
