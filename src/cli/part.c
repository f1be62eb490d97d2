/* A file that gets its name when it is whole. See user_file.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/user_file.h"

/* The name may belong to another file by now: the one that had it was whole and got its own. */
static bool still_has(int fd, const char *path)
{
    struct stat named, opened;
    return stat(path, &named) == 0 && fstat(fd, &opened) == 0 && named.st_ino == opened.st_ino &&
           named.st_dev == opened.st_dev;
}

/* Some network file systems have no locks. */
static bool lock(int fd)
{
    return flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

int part_open(const char *path, mode_t mode)
{
    for (;;) {
        int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, mode);
        if (fd < 0) {
            user_file_complain(path, errno);
            return -1;
        }
        if (!lock(fd)) {
            (void)fprintf(stderr, "tessera: %s: another command writes to it\n", path);
            (void)close(fd);
            return -1;
        }
        if (still_has(fd, path)) {
            return fd;
        }
        (void)close(fd);
    }
}

void part_remove_dead(const char *path)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0 && still_has(fd, path)) {
        (void)unlink(path);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}
