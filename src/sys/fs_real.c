/* The process's real file system: POSIX calls; EINTR and short transfers end here. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "tessera/base/err.h"
#include "tessera/sys/file_cache.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/mounts.h"

enum { INODES_MIN = 256 /* with fewer inodes there is no room, however many blocks are free */ };

struct fs_file {
    int fd;
    bool direct;
};

static int last_error(void)
{
    return err_from_errno(errno);
}

static int op_open(struct fs *fs, const char *path, int flags, struct fs_file **file_out)
{
    (void)fs;
    int how = O_CLOEXEC | ((flags & FS_WRITE) != 0 ? O_RDWR : O_RDONLY);
    how |= (flags & FS_CREATE) != 0 ? O_CREAT : 0;
    how |= (flags & FS_EXCL) != 0 ? O_EXCL : 0;
    how |= (flags & FS_TRUNC) != 0 ? O_TRUNC : 0;
    struct fs_file *f = calloc(1, sizeof(*f));
    if (f == NULL) {
        return TSR_ENOMEM;
    }
    do {
        f->fd = open(path, how, 0600);
    } while (f->fd < 0 && errno == EINTR);
    if (f->fd < 0) {
        int rv = last_error();
        free(f);
        return rv;
    }
    *file_out = f;
    return 0;
}

static void op_close(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    (void)close(f->fd); /* callers that need the data have synced it; do not repeat this on EINTR */
    free(f);
}

static long op_pread(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset)
{
    (void)fs;
    size_t done = 0;
    while (done < size) {
        char *to = (char *)data + done;
        int64_t at = offset + (int64_t)done;
        ssize_t n = f->direct ? file_direct_read(f->fd, to, size - done, at)
                              : pread(f->fd, to, size - done, at);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return last_error();
        }
        if (n == 0) {
            break;
        }
        done += (size_t)n;
    }
    return (long)done;
}

static int op_pwrite(struct fs *fs, struct fs_file *f, const void *data, size_t size,
                     int64_t offset)
{
    (void)fs;
    size_t done = 0;
    while (done < size) {
        const char *from = (const char *)data + done;
        int64_t at = offset + (int64_t)done;
        ssize_t n = f->direct ? file_direct_write(f->fd, from, size - done, at)
                              : pwrite(f->fd, from, size - done, at);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            return n < 0 ? last_error() : TSR_EIO;
        }
        done += (size_t)n;
    }
    return 0;
}

static int op_sync(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    int rv;
    do {
        rv = fdatasync(f->fd);
        /* only for a signal while it waited; never after an error (fs.h) */
    } while (rv != 0 && errno == EINTR);
    return rv == 0 ? 0 : last_error();
}

static int op_truncate(struct fs *fs, struct fs_file *f, int64_t size)
{
    (void)fs;
    int rv;
    do {
        rv = ftruncate(f->fd, size);
    } while (rv != 0 && errno == EINTR);
    return rv == 0 ? 0 : last_error();
}

static int op_allocate(struct fs *fs, struct fs_file *f, int64_t size)
{
    (void)fs;
    int rv;
    do {
        rv = posix_fallocate(f->fd, 0, size);
    } while (rv == EINTR);
    return err_from_errno(rv);
}

static void fill_stat(const struct stat *st, struct fs_stat *out)
{
    *out = (struct fs_stat){
        .inode = st->st_ino,
        .size = st->st_size,
        .blocks = st->st_blocks,
        .mtime_ns = (int64_t)st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec,
        .ctime_ns = (int64_t)st->st_ctim.tv_sec * 1000000000 + st->st_ctim.tv_nsec,
        .is_dir = S_ISDIR(st->st_mode),
        .mode = st->st_mode & 07777,
    };
}

static int op_fstat(struct fs *fs, struct fs_file *f, struct fs_stat *out)
{
    (void)fs;
    struct stat st;
    if (fstat(f->fd, &st) != 0) {
        return last_error();
    }
    fill_stat(&st, out);
    return 0;
}

static int op_fd(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    return f->fd;
}

static int op_stat(struct fs *fs, const char *path, struct fs_stat *out)
{
    (void)fs;
    struct stat st;
    if (stat(path, &st) != 0) {
        return last_error();
    }
    fill_stat(&st, out);
    return 0;
}

static int op_rename(struct fs *fs, const char *from, const char *to)
{
    (void)fs;
    return rename(from, to) == 0 ? 0 : last_error();
}

static int op_unlink(struct fs *fs, const char *path)
{
    (void)fs;
    if (unlink(path) == 0) {
        return 0;
    }
    int saved = errno;
    if (saved == EISDIR || saved == EPERM) {
        /* for a directory, POSIX says EPERM and Linux EISDIR */
        if (rmdir(path) == 0) {
            return 0;
        }
        saved = errno == ENOTDIR ? saved : errno;
    }
    return err_from_errno(saved);
}

static int op_mkdir(struct fs *fs, const char *path)
{
    (void)fs;
    if (mkdir(path, 0700) == 0) {
        return 0;
    }
    int rv = last_error();
    struct stat st;
    if (rv == TSR_EEXIST && stat(path, &st) != 0) {
        return errno == EIO ? TSR_EIO : rv; /* a mount point whose file system has failed */
    }
    return rv == TSR_EEXIST && S_ISDIR(st.st_mode) ? 0 : rv;
}

static int op_sync_dir(struct fs *fs, const char *path)
{
    (void)fs;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return last_error();
    }
    int rv;
    do {
        rv = fsync(fd);
    } while (rv != 0 && errno == EINTR);
    /* Some network and user-space file systems have no such call. Either names are durable there
     * anyway, or nothing can make them so. */
    rv = rv == 0 || errno == EINVAL || errno == ENOTSUP || errno == ENOSYS ? 0 : last_error();
    (void)close(fd);
    return rv;
}

static bool entry_is_dir(DIR *dir, const struct dirent *entry)
{
    struct stat st;
    if (entry->d_type != DT_UNKNOWN) {
        return entry->d_type == DT_DIR;
    }
    int fd = dirfd(dir);
    return fd >= 0 && fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(st.st_mode);
}

static int op_list(struct fs *fs, const char *path, fs_list_cb cb, void *arg)
{
    (void)fs;
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return last_error();
    }
    int rv = 0;
    while (rv == 0) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (entry == NULL) {
            rv = errno == 0 ? 0 : last_error();
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            rv = cb(arg, entry->d_name, entry_is_dir(dir, entry));
        }
    }
    (void)closedir(dir);
    return rv;
}

/* The space is asked for with each chunk, and the table of mounts may be long. So each thread
 * remembers its answers. Device numbers are used again after an unmount, but @fsid is not. */
static uint64_t pool_of(const char *path, dev_t device, unsigned long fsid)
{
    enum { KNOWN_MAX = 32 };
    static _Thread_local struct {
        uint64_t device, fsid, pool;
    } known[KNOWN_MAX];
    if (major(device) != 0) {
        return 0; /* it has a block device to itself */
    }
    size_t at = minor(device) % KNOWN_MAX;
    if (known[at].device != device || known[at].fsid != fsid) {
        struct mount mount;
        char *real = realpath(path, NULL);
        bool found = real != NULL && mounts_find(real, &mount) == 0;
        free(real);
        if (!found) {
            return 0;
        }
        known[at].device = device;
        known[at].fsid = fsid;
        known[at].pool = mount.pool;
    }
    return known[at].pool;
}

static int op_space(struct fs *fs, const char *path, struct fs_space *out)
{
    (void)fs;
    struct statvfs st;
    if (statvfs(path, &st) != 0) {
        return last_error();
    }
    struct stat file;
    out->device = stat(path, &file) == 0 ? file.st_dev : 0;
    out->pool = pool_of(path, out->device, st.f_fsid);
    /* 0: the file system creates inodes as needed */
    bool files_left = st.f_files == 0 || st.f_favail >= INODES_MIN;
    out->total = (int64_t)(st.f_blocks * st.f_frsize);
    out->few_inodes = st.f_files != 0 && st.f_favail < 2 * INODES_MIN;
    out->no_inodes = !files_left;
    out->available = files_left ? (int64_t)(st.f_bavail * st.f_frsize) : 0;
    out->read_only = (st.f_flag & ST_RDONLY) != 0;
    return 0;
}

/* btrfs can do this, and others refuse the flag. ZFS always writes to a new place. */
static void op_keep_in_place(struct fs *fs, const char *path)
{
    (void)fs;
    int flags = 0, fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    (void)close(fd);
}

static void op_bypass_cache(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    f->direct = true;
}

struct fs *fs_real(void)
{
    static const struct fs_ops ops = {
        .open = op_open,
        .close = op_close,
        .pread = op_pread,
        .pwrite = op_pwrite,
        .sync = op_sync,
        .truncate = op_truncate,
        .allocate = op_allocate,
        .fstat = op_fstat,
        .fd = op_fd,
        .stat = op_stat,
        .rename = op_rename,
        .unlink = op_unlink,
        .mkdir = op_mkdir,
        .sync_dir = op_sync_dir,
        .list = op_list,
        .space = op_space,
        .keep_in_place = op_keep_in_place,
        .bypass_cache = op_bypass_cache,
    };
    static struct fs real = {&ops};
    return &real;
}

/* The lock ends with the descriptor, which nobody closes. */
static int held_fd = -1;

void fs_hold_end(void)
{
    (void)flock(held_fd, LOCK_UN);
}

int fs_hold(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return last_error();
    }
    if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
        held_fd = fd;
        return 0;
    }
    int rv = errno == EWOULDBLOCK ? TSR_EEXIST : last_error();
    (void)close(fd);
    return rv;
}
