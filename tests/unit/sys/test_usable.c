/* The reason why a host cannot work in a directory, as its operator reads it. */
#include "open_files.h"
#include "own_mounts.h"
#include "test.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/sys/usable.h"

enum { NOBODY = 65534 };

static const char *top;
static char why[USABLE_WHY];

static void make_file(const char *name)
{
    int fd = open(test_path(top, name), O_WRONLY | O_CREAT, 0600);
    check(fd >= 0);
    close(fd);
}

static int setup(void **state)
{
    (void)state;
    top = test_dir();
    check_int(mkdir(test_path(top, "raft"), 0700), 0);
    make_file("host.json");
    make_file("raft/vote1");
    return 0;
}

static void has(const char *part)
{
    if (strstr(why, part) == NULL) {
        fail_msg("\"%s\" is not in: %s", part, why);
    }
}

static void a_good_directory_is_good(void **state)
{
    (void)state;
    check_ok(usable(top, NULL, 2, true, why));
    check_ok(usable(top, "raft", 1, true, why));
    check_ok(usable(top, "later/on", 1, true, why)); /* it can be created */
    check_str(why, "");
    check_int(symlink("raft", test_path(top, "link")), 0);
    check_ok(usable(top, "link", 1, true, why));
    check_int(mkfifo(test_path(top, "pipe"), 0), 0); /* holds no data */
    check_ok(usable(top, NULL, 2, true, why));
    check_int(chdir(top), 0);
    check_ok(usable("later", NULL, 1, true, why));
}

static void what_is_no_directory_is_told(void **state)
{
    (void)state;
    check_code(usable(top, "host.json", 1, true, why), TSR_EEXIST);
    has("host.json is a file, and not a directory");
    check_ok(usable(top, "host.json", 0, true, why)); /* a file is what it should be */
    check_code(usable(top, "host.json/data", 1, true, why), TSR_EEXIST);
    has("host.json is a file");
    check_int(symlink("/nowhere/data", test_path(top, "dangling")), 0);
    check_code(usable(top, "dangling", 1, true, why), TSR_ENOENT);
    has("dangling is a symbolic link to /nowhere/data, which does not exist");
    check_int(symlink("circle", test_path(top, "circle")), 0);
    check(usable(top, "circle", 1, true, why) != 0);
    has("circle");
    char far[PATH_MAX];
    memset(far, 'a', sizeof(far) - 1);
    far[sizeof(far) - 1] = '\0';
    check_code(usable(top, far, 1, true, why), TSR_ETOOBIG);
    has("the path is too long");
}

/* One file deep inside is enough to stop a host. */
static void somebody_elses_file_is_named(void **state)
{
    (void)state;
    test_require_other_users();
    static const char *const names[] = {"host.json", "raft", "raft/vote1"};
    char *all[] = {"", "host.json", "raft", "raft/vote1"};
    for (size_t i = 0; i < 3; i++) {
        for (size_t k = 0; k < 4; k++) {
            check_int(chown(test_path(top, all[k]), NOBODY, NOBODY), 0);
        }
        check_int(chown(test_path(top, names[i]), 0, 0), 0);
        check_int(seteuid(NOBODY), 0);
        int rv = usable(top, NULL, 2, true, why);
        check_int(seteuid(0), 0);
        check_code(rv, TSR_EFORBIDDEN);
        has(names[i]);
        has("belongs to user root, and this process runs as ");
        has(": chown -R ");
    }
    check_int(chown(top, 0, 0), 0);
    check_int(chmod(top, 0755), 0);
    check_int(seteuid(NOBODY), 0);
    int rv = usable(top, "new", 2, true, why);
    check_int(seteuid(0), 0);
    check_code(rv, TSR_EFORBIDDEN);
    has("may create nothing in ");
    has("install -d -o ");
}

/* Root may do everything, whatever the mode. */
static void leave_root(const char *const *names, size_t count)
{
    if (geteuid() == 0) {
        test_require_other_users();
        check_int(chown(top, NOBODY, NOBODY), 0);
        for (size_t i = 0; i < count; i++) {
            check_int(chown(test_path(top, names[i]), NOBODY, NOBODY), 0);
        }
        check_int(seteuid(NOBODY), 0);
    }
}

static void return_to_root(void)
{
    if (getuid() == 0) {
        check_int(seteuid(0), 0);
    }
}

static void a_mode_that_shuts_its_owner_out_is_told(void **state)
{
    (void)state;
    leave_root((const char *[]){"raft"}, 1);
    check_int(chmod(test_path(top, "raft"), 0500), 0);
    int rv = usable(top, "raft", 0, true, why);
    check_int(chmod(test_path(top, "raft"), 0000), 0);
    char above[USABLE_WHY];
    int inside = usable(top, "raft/vote1", 0, true, above);
    check_int(chmod(test_path(top, "raft"), 0700), 0);
    return_to_root();
    check_code(rv, TSR_EFORBIDDEN);
    has("the mode 0500 of ");
    has("chmod -R u+rwX ");
    check_code(inside, TSR_EFORBIDDEN);
    check(strstr(above, "may not enter a directory above ") != NULL);
}

/* A host writes some of its files again, and the others once. */
static void each_part_of_a_data_directory_has_what_the_host_needs(void **state)
{
    (void)state;
    static const char *const names[] = {
        "certs",     "meta",       "index",     "blobs",     "blobs/ab",   "blobs/lost+found",
        "certs/key", "meta/data",  "lock",      "host.json", "index/data", "blobs/ab/cd",
        "raft",      "raft/vote1", "operator's"};
    static const struct {
        const char *name;
        mode_t mode;
        bool good;
    } rows[] = {
        {"lock", 0400, false},        {"raft/vote1", 0400, false}, {"meta/data", 0400, false},
        {"index/data", 0400, false},  {"host.json", 0400, true},   {"host.json", 0200, false},
        {"certs/key", 0400, true},    {"certs/key", 0200, false},  {"blobs/ab/cd", 0400, true},
        {"blobs/ab/cd", 0200, false}, {"blobs/ab", 0500, false},   {"blobs/lost+found", 0000, true},
        {"operator's", 0000, true}};
    for (size_t i = 0; i < array_len(names); i++) {
        if (i < 6) {
            check_int(mkdir(test_path(top, names[i]), 0700), 0);
        } else if (strcmp(names[i], "raft") != 0) {
            make_file(names[i]);
        }
    }
    leave_root(names, array_len(names));
    int whole = usable_data_dir(top, why), got[array_len(rows)];
    for (size_t i = 0; i < array_len(rows); i++) {
        const char *path = test_path(top, rows[i].name);
        struct stat st;
        check_int(stat(path, &st), 0);
        check_int(chmod(path, rows[i].mode), 0);
        got[i] = usable_data_dir(top, why);
        check_int(chmod(path, st.st_mode & 07777), 0);
    }
    return_to_root();
    check_ok(whole);
    for (size_t i = 0; i < array_len(rows); i++) {
        if (got[i] != (rows[i].good ? 0 : TSR_EFORBIDDEN)) {
            fail_msg("%s with the mode %04o: %s", rows[i].name, (unsigned)rows[i].mode,
                     err_name(got[i]));
        }
    }
}

static void a_read_only_file_system_is_told(void **state)
{
    (void)state;
    own_mounts_require();
    check_int(mount(top, top, NULL, MS_BIND, NULL), 0);
    check_int(mount(NULL, top, NULL,
                    MS_BIND | MS_REMOUNT | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL),
              0);
    int own = usable(top, NULL, 2, true, why),
        new = own == TSR_EIO ? usable(top, "new", 2, true, why) : 0;
    check_int(umount2(top, MNT_DETACH), 0);
    check_code(own, TSR_EIO);
    check_code(new, TSR_EIO);
    has("is on a read-only file system");
    has("findmnt -T /");
}

TEST_MAIN(cmocka_unit_test_setup(a_good_directory_is_good, setup),
          cmocka_unit_test_setup(what_is_no_directory_is_told, setup),
          cmocka_unit_test_setup(somebody_elses_file_is_named, setup),
          cmocka_unit_test_setup(a_mode_that_shuts_its_owner_out_is_told, setup),
          cmocka_unit_test_setup(each_part_of_a_data_directory_has_what_the_host_needs, setup),
          cmocka_unit_test_setup(a_read_only_file_system_is_told, setup),
          cmocka_unit_test(all_files_are_closed))
