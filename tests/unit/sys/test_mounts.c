/* Mount points as the kernel writes them. */
#include "open_files.h"
#include "own_mounts.h"
#include "test.h"

#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "tessera/sys/mounts.h"

static void check_line(const char *line, const char *path, const char *type)
{
    struct mount m;
    assert_true(mounts_parse(line, &m));
    assert_string_equal(m.path, path);
    assert_string_equal(m.type, type);
}

static void lines_of_the_kernel_are_understood(void **state)
{
    (void)state;
    check_line("22 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw\n", "/", "ext4");
    check_line("36 35 98:0 /mnt1 /mnt2 rw,noatime shared:1 - ext3 /dev/root rw,errors=continue",
               "/mnt2", "ext3");
    check_line("36 35 98:0 / /a\\040b\\134c rw - xfs x rw", "/a b\\c", "xfs");
    static const char *const plain[] = {"/no\\escape", "/\\400", "/\\080", "/\\008",
                                        "/\\0/0",      "/\\00/", "/\\/00", "/\\000"};
    for (size_t i = 0; i < array_len(plain); i++) { /* not three octal digits of a character */
        char line[64];
        (void)snprintf(line, sizeof(line), "36 35 98:0 / %s rw - xfs x rw", plain[i]);
        check_line(line, plain[i], "xfs");
    }
}

static uint64_t pool_in(const char *line)
{
    struct mount m;
    assert_true(mounts_parse(line, &m));
    return m.pool;
}

static void subvolumes_and_datasets_name_their_pool(void **state)
{
    (void)state;
    uint64_t btrfs = pool_in("3 1 0:40 /a /a rw - btrfs /dev/sdb rw");
    uint64_t tank = pool_in("4 1 0:50 / /tank rw - zfs tank rw");
    check(pool_in("5 1 0:40 /b /b rw - btrfs /dev/sdb rw") == btrfs);
    check(pool_in("6 1 0:41 /a /c rw - btrfs /dev/sdc rw") != btrfs);
    check(pool_in("7 1 0:51 / /d rw - zfs tank/images/d rw") == tank);
    check(pool_in("8 1 0:52 / /e rw - zfs tank2/e rw") != tank);
    check(pool_in("9 1 0:53 / /f rw - tmpfs tmpfs rw") == 0);
}

static void what_is_no_such_line_is_refused(void **state)
{
    (void)state;
    static const char *const lines[] = {"",
                                        "\n",
                                        "a b c",
                                        "36 35 98:0 / /x rw",
                                        "36 35 98:0 / rel rw - ext4 x rw",
                                        "36 35 - ext4 x / rw",
                                        "36 35 98:0 / /x rw - "};
    struct mount m;
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        assert_false(mounts_parse(lines[i], &m));
    }
}

/* A name that was cut would be another one. */
static void a_word_has_room_or_the_line_is_refused(void **state)
{
    (void)state;
    static const size_t rooms[] = {32, MOUNT_PATH, MOUNT_PATH, 32}; /* of each word, with its end */
    for (size_t word = 0; word < 4; word++) {
        for (size_t length = rooms[word] - 1; length <= rooms[word]; length++) {
            struct mount m;
            char line[4 * MOUNT_PATH + 100], words[4][MOUNT_PATH + 1] = {"98:0", "/", "/x", "ext4"};
            memset(words[word], 'a', length);
            words[word][0] = '/';
            words[word][length] = '\0';
            (void)snprintf(line, sizeof(line), "36 35 %s %s %s rw - %s x rw", words[0], words[1],
                           words[2], words[3]);
            assert_int_equal(mounts_parse(line, &m), length < rooms[word]);
        }
    }
}

/* Whatever the line: no fault, and texts that end. */
static void any_text_is_safe(void **state)
{
    (void)state;
    static const char bits[] = " -/\\0417ab\n";
    unsigned seed = 7;
    char line[3000];
    for (int round = 0; round < 20000; round++) {
        size_t size = (size_t)(round % 100 == 0 ? 2999 : round % 90);
        for (size_t i = 0; i < size; i++) {
            seed = seed * 1103515245u + 12345u;
            line[i] = bits[(seed >> 16) % (sizeof(bits) - 1)];
        }
        line[size] = '\0';
        struct mount m;
        if (mounts_parse(line, &m)) {
            assert_true(m.path[0] == '/' && strlen(m.path) < sizeof(m.path));
            assert_true(m.type[0] != '\0' && strlen(m.type) < sizeof(m.type));
        }
    }
}

static void a_path_is_below_whole_names_only(void **state)
{
    (void)state;
    assert_true(mounts_below("/data/x", "/data"));
    assert_true(mounts_below("/data", "/data"));
    assert_true(mounts_below("/data", "/"));
    assert_false(mounts_below("/database", "/data"));
    assert_false(mounts_below("/", "/data"));
}

static void the_file_system_of_a_path_is_found(void **state)
{
    (void)state;
    struct mount m;
    assert_int_equal(mounts_find("/proc/self", &m), 0);
    assert_string_equal(m.path, "/proc");
    assert_string_equal(m.type, "proc");
    assert_int_equal(mounts_find("/no such directory", &m), 0);
    assert_string_equal(m.path, "/");
    check_code(mounts_find("relative", &m), TSR_ENOENT);
}

/* In a name space of its own, where this process may mount. */
static void a_directory_mounted_over_itself_is_no_mount(void **state)
{
    (void)state;
    const char *dir = test_dir();
    const char *a = test_path(dir, "a"), *b = test_path(dir, "b");
    check_ok(mkdir(a, 0700));
    check_ok(mkdir(b, 0700));
    own_mounts_require();
    struct mount before, m;
    check_ok(mounts_find(a, &before));
    check_ok(mount(a, a, NULL, MS_BIND, NULL));
    check_ok(mounts_find(a, &m));
    check_str(m.path, before.path);
    check_ok(mount(a, b, NULL, MS_BIND, NULL));
    check_ok(mounts_find(b, &m));
    check_str(m.path, b);
    check_ok(umount(b)); /* so that the directory can be removed */
    check_ok(umount(a));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_of_the_kernel_are_understood),
        cmocka_unit_test(subvolumes_and_datasets_name_their_pool),
        cmocka_unit_test(what_is_no_such_line_is_refused),
        cmocka_unit_test(a_word_has_room_or_the_line_is_refused),
        cmocka_unit_test(any_text_is_safe),
        cmocka_unit_test(a_path_is_below_whole_names_only),
        cmocka_unit_test(the_file_system_of_a_path_is_found),
        cmocka_unit_test(a_directory_mounted_over_itself_is_no_mount),
        cmocka_unit_test(all_files_are_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
