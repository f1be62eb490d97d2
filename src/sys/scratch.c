#include "tessera/sys/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "tessera/base/sparse.h"

enum { BLOCK = 4096 };

const char *scratch_user_dir(void)
{
    const char *dir = getenv("TMPDIR");
    return dir != NULL && dir[0] != 0 ? dir : "/var/tmp";
}

/* Not every file system has O_TMPFILE. */
int scratch_open(const char *dir)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof(path), "%s/tessera-XXXXXX", dir) >= (int)sizeof(path)) {
        return TSR_EINVAL;
    }
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    (void)unlink(path);
    return fd;
}

static int write_at(int fd, const char *data, size_t size, off_t at)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = pwrite(fd, data + done, size - done, at + (off_t)done);
        if (n < 0 && errno != EINTR) {
            return err_from_errno(errno);
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

int scratch_append(int fd, const void *data, size_t size, uint64_t keep_free)
{
    struct statvfs space;
    if (keep_free > 0 && fstatvfs(fd, &space) == 0 &&
        (uint64_t)space.f_bavail * space.f_frsize < keep_free + size) {
        return TSR_ENOSPC;
    }
    off_t end = lseek(fd, 0, SEEK_END);
    if (end < 0 || ftruncate(fd, end + (off_t)size) != 0) {
        return err_from_errno(errno);
    }
    int rv = 0;
    for (size_t at = 0, run = 0; rv == 0 && sparse_next(data, size, &at, &run); at += run) {
        rv = write_at(fd, (const char *)data + at, run, end + (off_t)at);
    }
    return rv;
}

long scratch_consume(int fd, void *data, size_t size, uint64_t offset)
{
    ssize_t n = pread(fd, data, size, (off_t)offset);
    if (n < 0) {
        return err_from_errno(errno);
    }
    uint64_t from = offset - offset % BLOCK; /* only whole blocks are freed */
    (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)from,
                    (off_t)(offset - from) + n);
    return n;
}

int scratch_explain(struct err *err, int code, const char *dir)
{
    return err_set(err, code,
                   "a temporary copy of the disk cannot be written to %.100s: %s. Set TMPDIR to a "
                   "folder with enough room",
                   dir, err_text(code));
}
