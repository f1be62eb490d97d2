/* The metadata store on a file system that is really full: a small one in memory, mounted in a name
 * space of this program's own. Skipped where that is not allowed. */
#include "open_files.h"
#include "own_mounts.h"
#include "test.h"

#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/sys/fs.h"
#include "tessera/sys/kv.h"

enum { MIB = 1 << 20, VALUE = 64 * 1024 };
static const char *const names[] = {"values"};
static const char *dir;

static int unmount(void **state)
{
    (void)state;
    return dir == NULL ? 0 : umount2(dir, MNT_DETACH);
}

/* One transaction of @mib MiB. */
static int put(struct kv *kv, unsigned mib, unsigned first)
{
    static char value[VALUE];
    struct kv_txn *t = NULL;
    int rv = kv_begin(kv, true, &t);
    for (unsigned i = 0; rv == 0 && i < mib * MIB / VALUE; i++) {
        unsigned key = first + i;
        rv = kv_put(kv, t, 0, (struct kv_val){&key, sizeof(key)},
                    (struct kv_val){value, sizeof(value)});
        if (rv != 0) {
            kv_abort(kv, t);
            return rv;
        }
    }
    return rv != 0 ? rv : kv_commit(kv, t);
}

/* Leaves @left bytes of the file system. */
static void fill(int64_t left)
{
    struct fs_space space;
    struct fs_file *f;
    struct fs_stat st;
    check_ok(fs_space(fs_real(), dir, &space));
    check_ok(fs_open(fs_real(), test_path(dir, "other"), FS_WRITE | FS_CREATE, &f));
    check_ok(fs_fstat(fs_real(), f, &st));
    if (space.available > left) {
        check_ok(fs_allocate(fs_real(), f, st.size + space.available - left));
    }
    fs_close(fs_real(), f);
}

/* More than the reserve, and more than there is: the disk is full, and does not fail. */
static void a_large_change_that_finds_no_room_is_told_so(void **state)
{
    (void)state;
    struct kv *kv = NULL;
    own_mounts_require();
    dir = test_dir();
    check_ok(mount("none", dir, "tmpfs", 0, "size=24m"));
    for (int mode = 0; mode < 2; mode++) {
        check_ok(kv_lmdb_open(test_path(dir, mode == 0 ? "each" : "late"), 1 << 30, names, 1,
                              mode == 0 ? KV_SYNC_EACH : KV_SYNC_LATE, &kv));
        kv_lmdb_reserve(kv, MIB);
        check_ok(put(kv, 1, 0));
        fill(4 * MIB);
        check_code(put(kv, 6, 100), TSR_ENOSPC);
        check_ok(put(kv, 1, 100)); /* nothing is broken: a small one has room */
        fill(MIB / 2);
        check_code(put(kv, 1, 200), TSR_ENOSPC);
        check_ok(fs_unlink(fs_real(), test_path(dir, "other")));
        check_ok(put(kv, 2, 200));
        kv_close(kv);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_large_change_that_finds_no_room_is_told_so, unmount),
        cmocka_unit_test(all_files_are_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
