/* A file that gets its name when it is whole. See user_file.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/client/observer.h"
#include "tessera/client/user_file.h"

/* The name may belong to another file by now: the one that had it was whole and got its own. */
static bool still_has(int fd, const char *path)
{
    struct stat named, opened;
    return stat(path, &named) == 0 && fstat(fd, &opened) == 0 && named.st_ino == opened.st_ino &&
           named.st_dev == opened.st_dev;
}

/* On SMB a lock is mandatory: no other descriptor can read what it covers, and flock covers the
 * whole file. So this locks one byte beyond all data. Returns 0 or errno. */
static int lock(int fd)
{
    struct flock beyond = {
        .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = INT64_C(1) << 62, .l_len = 1};
    return fcntl(fd, F_OFD_SETLK, &beyond) == 0 ? 0 : errno;
}

/* SMB reports a conflict with another machine as EACCES. */
bool part_is_taken(int error)
{
    return error == EWOULDBLOCK || error == EACCES;
}

int part_open(const char *path, mode_t mode)
{
    for (;;) {
        int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, mode);
        if (fd < 0) {
            user_file_complain(path, errno);
            return -1;
        }
        int error = lock(fd); /* some network file systems have no locks */
        if (part_is_taken(error)) {
            observer_problem("%s: another command writes to it", path);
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
    if (fd >= 0 && lock(fd) == 0 && still_has(fd, path)) {
        (void)unlink(path);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}
