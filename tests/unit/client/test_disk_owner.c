/* Root gives away what is on a disk, and nothing that the disk only points to. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/client/disk_owner.h"
#include "tessera/base/assert.h"
#include "test.h"

enum { SERVICE = 4711 };

static void only_the_disk_changes_its_owner(void **state)
{
    (void)state;
    static const struct {
        const char *path;
        uid_t owner;
    } after[] = {
        {"disk/chunks/a", SERVICE}, {"disk/chunks", SERVICE}, {"disk/identity", SERVICE},
        {"disk/lost+found", 0},     {"disk/soft", 0},         {"disk/hard", 0},
        {"disk", SERVICE},          {"other/file", 0},        {"other", 0},
    };
    char top[] = "/tmp/tessera-owner-XXXXXX";
    test_require_other_users();
    check(mkdtemp(top) != NULL && chdir(top) == 0);
    check(!disk_owner_is_blank("disk"));
    check(mkdir("disk", 0700) == 0 && mkdir("disk/lost+found", 0700) == 0);
    check(disk_owner_is_blank("disk") && !disk_owner_is_laid_out("disk"));
    check(mkdir("disk/chunks", 0700) == 0 && close(creat("disk/chunks/a", 0600)) == 0);
    check(close(creat("disk/identity", 0600)) == 0);
    check(!disk_owner_is_blank("disk") && disk_owner_is_laid_out("disk"));
    check(mkdir("other", 0700) == 0 && close(creat("other/file", 0600)) == 0);
    check(symlink("../other", "disk/soft") == 0 && link("other/file", "disk/hard") == 0);

    check(disk_owner_give("disk/soft", SERVICE, SERVICE) != 0);
    check_ok(disk_owner_give("disk", SERVICE, SERVICE));
    for (size_t i = 0; i < array_len(after); i++) {
        struct stat st;
        check_ok(lstat(after[i].path, &st));
        check_int(st.st_uid, after[i].owner);
        check_ok(remove(after[i].path));
    }
    check_ok(rmdir(top));
}

TEST_MAIN(cmocka_unit_test(only_the_disk_changes_its_owner))
