/* The reset of a host, on real directories: what moves, what stays, and a kill at every step. */
#include "tessera/model/reset.h"

#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "own_mounts.h"
#include "test.h"

#define FOLDER "before-reset-19700101T000100Z"

static const char *const moved[] = {"host.json", "damage.json", "certs/host.key", "index/data.mdb"};
static const char *const kept[] = {"blobs/identity", "blobs/chunks/ab/abc", "lock", "policy.json"};

static void put(const char *dir, const char *name)
{
    char parent[600];
    snprintf(parent, sizeof(parent), "%s/%s", dir, name);
    *strrchr(parent, '/') = '\0';
    check_ok(fs_mkdirs(fs_real(), parent));
    FILE *f = fopen(test_path(dir, name), "w");
    check(f != NULL && fclose(f) == 0);
}

static bool has(const char *dir, const char *name)
{
    struct stat st;
    return lstat(test_path(dir, name), &st) == 0;
}

/* raft/ is a link to another disk. The text is valid until the next call. */
static const char *new_host(void)
{
    static const char *root;
    static char dir[400];
    static unsigned count;
    root = root != NULL ? root : test_dir();
    snprintf(dir, sizeof(dir), "%s/%u/data", root, count++);
    for (size_t i = 0; i < array_len(moved); i++) {
        put(dir, moved[i]);
        put(dir, kept[i]);
    }
    put(dir, "meta/data.mdb");
    put(dir, "../disk/vote1");
    put(dir, "../disk/vote2");
    put(dir, "../disk/lost+found/x");
    check_int(symlink("../disk", test_path(dir, "raft")), 0);
    return dir;
}

static int reset(struct fs *fs, const char *dir)
{
    char folder[RESET_FOLDER];
    struct err err = {0};
    int rv = reset_begin(fs, dir, 60, folder, &err);
    return rv == 0 ? reset_finish(fs, dir, folder, &err) : rv;
}

static bool needed(const char *dir)
{
    struct err err = {0};
    bool answer = false;
    check_ok(reset_check(fs_real(), dir, &answer, &err));
    return answer;
}

static void check_reset(const char *dir)
{
    char folder[500];
    snprintf(folder, sizeof(folder), "%s/" FOLDER, dir);
    for (size_t i = 0; i < array_len(moved); i++) {
        check(!has(dir, moved[i]) && has(folder, moved[i]) && has(dir, kept[i]));
    }
    check(has(dir, "raft/" FOLDER "/vote1") && has(dir, "raft/" FOLDER "/vote2"));
    check(!has(dir, "raft/vote1") && has(dir, "raft/lost+found/x"));
    check(!has(dir, "meta/data.mdb") && !needed(dir));
}

/* The process ends before the n-th call that changes a directory. */
static int calls_left;

static void count_call(void)
{
    if (calls_left-- == 0) {
        _exit(1);
    }
}

static int dying_rename(struct fs *fs, const char *from, const char *to)
{
    count_call();
    return fs_real()->ops->rename(fs, from, to);
}

static int dying_mkdir(struct fs *fs, const char *path)
{
    count_call();
    return fs_real()->ops->mkdir(fs, path);
}

static int dying_unlink(struct fs *fs, const char *path)
{
    count_call();
    return fs_real()->ops->unlink(fs, path);
}

static void a_reset_that_is_killed_at_any_step_is_finished(void **state)
{
    (void)state;
    struct fs_ops ops = *fs_real()->ops;
    ops.rename = dying_rename;
    ops.mkdir = dying_mkdir;
    ops.unlink = dying_unlink;
    int status = 1, steps = 0;
    for (; status != 0; steps++) {
        const char *dir = new_host();
        pid_t pid = fork();
        if (pid == 0) {
            calls_left = steps;
            _exit(reset(&(struct fs){&ops}, dir) == 0 ? 0 : 2);
        }
        check(waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) < 2);
        check(has(dir, "resetting") || has(dir, "host.json") == has(dir, "meta"));
        if (needed(dir)) {
            check_ok(reset(fs_real(), dir));
        }
        check_reset(dir);
    }
    check(steps > 12);
}

static void a_start_without_a_reset_moves_nothing(void **state)
{
    (void)state;
    char folder[RESET_FOLDER];
    struct err err = {0};
    const char *dir = new_host();
    check_ok(reset_finish(fs_real(), dir, folder, &err));
    check(folder[0] == '\0' && has(dir, "host.json"));
    check_ok(fs_write_file(fs_real(), test_path(dir, "resetting"), "before-reset-/../x", 18));
    check_code(reset_finish(fs_real(), dir, folder, &err), TSR_ECORRUPT);
    check(has(dir, "host.json"));
}

static void a_second_reset_in_the_same_second_keeps_the_first(void **state)
{
    (void)state;
    const char *dir = new_host();
    check_ok(reset(fs_real(), dir));
    put(dir, "host.json");
    put(dir, "raft/vote1");
    check_ok(reset(fs_real(), dir));
    check_reset(dir);
    check(has(dir, FOLDER "-2/host.json") && has(dir, "raft/" FOLDER "-2/vote1"));
}

static void blobs_moves_only_without_any_data(void **state)
{
    (void)state;
    static const char *const data[] = {"blobs/manifests/00/m", "blobs/quarantine/q", "blobs/other",
                                       "blobs/tmp/half"};
    for (size_t i = 0; i < array_len(data); i++) {
        const char *dir = new_host();
        check_int(unlink(test_path(dir, "blobs/chunks/ab/abc")), 0);
        put(dir, data[i]);
        check_ok(reset(fs_real(), dir));
        check_int(has(dir, "blobs/identity"), i < 3);
        check_int(has(dir, FOLDER "/blobs/identity"), i == 3);
    }
}

static void a_disk_that_is_not_mounted_is_named(void **state)
{
    (void)state;
    struct err err = {0};
    bool answer;
    const char *dir = new_host();
    check_int(rename(test_path(dir, "../disk"), test_path(dir, "../away")), 0);
    check_code(reset_check(fs_real(), dir, &answer, &err), TSR_ENOENT);
    check(strstr(err.msg, "raft is a link to nothing") != NULL);
}

static void a_mount_point_stays(void **state)
{
    (void)state;
    const char *dir = new_host();
    own_mounts_require();
    check_int(mount("tmpfs", test_path(dir, "meta"), "tmpfs", 0, NULL), 0);
    put(dir, "meta/data.mdb");
    check_ok(reset(fs_real(), dir));
    check_reset(dir);
    check(has(dir, "meta/" FOLDER "/data.mdb"));
    check_int(umount(test_path(dir, "meta")), 0);
}

TEST_MAIN(cmocka_unit_test(a_reset_that_is_killed_at_any_step_is_finished),
          cmocka_unit_test(a_start_without_a_reset_moves_nothing),
          cmocka_unit_test(a_second_reset_in_the_same_second_keeps_the_first),
          cmocka_unit_test(blobs_moves_only_without_any_data),
          cmocka_unit_test(a_disk_that_is_not_mounted_is_named),
          cmocka_unit_test(a_mount_point_stays))
