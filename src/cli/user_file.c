#include "cli/user_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/sys/fs.h"

static void complain(const char *path, int error)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, strerror(error));
}

bool user_file_is_standard(const char *path)
{
    return strcmp(path, "-") == 0;
}

int user_file_open(const char *path, int flags)
{
    return user_file_is_standard(path) ? dup(STDIN_FILENO) : open(path, flags | O_CLOEXEC);
}

/* -1: unknown, as of pipes. */
static int64_t size_of(int fd, const struct stat *st)
{
    if (!S_ISBLK(st->st_mode)) { /* a part of standard input may have been read already */
        int64_t at = S_ISREG(st->st_mode) ? (int64_t)lseek(fd, 0, SEEK_CUR) : -1;
        return at < 0 ? -1 : st->st_size > at ? (int64_t)st->st_size - at : 0;
    }
    off_t end = lseek(fd, 0, SEEK_END);
    return lseek(fd, 0, SEEK_SET) == 0 ? (int64_t)end : -1;
}

int user_file_read(const char *path, int64_t *size_out)
{
    struct stat st = {0};
    int fd = user_file_open(path, O_RDONLY);
    int error = fd < 0 || fstat(fd, &st) != 0 ? errno : S_ISDIR(st.st_mode) ? EISDIR : 0;
    if (error != 0) {
        complain(path, error);
        if (fd >= 0) {
            (void)close(fd);
        }
        return -1;
    }
    *size_out = size_of(fd, &st);
    return fd;
}

static int read_to_end(int fd, size_t size_max, struct buf *out)
{
    enum { STEP = 64 * 1024 };
    for (ssize_t n = 1; n > 0;) {
        int rv = buf_reserve(out, STEP);
        if (rv != 0) {
            return rv;
        }
        n = read(fd, out->data + out->size, STEP);
        if (n < 0) {
            return err_from_errno(errno);
        }
        out->size += (size_t)n;
        if (out->size > size_max) {
            return TSR_ETOOBIG;
        }
        out->data[out->size] = '\0';
    }
    return 0;
}

/* All of the file, which may be a pipe. A 0 follows the text. */
static int read_text(const char *path, size_t size_max, struct buf *out)
{
    int fd = user_file_open(path, O_RDONLY);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    int rv = read_to_end(fd, size_max, out);
    (void)close(fd);
    return rv;
}

json_t *user_file_json(const char *path, size_t size_max, struct err *err)
{
    buf_auto_t text = {0};
    json_t *value = NULL;
    int rv = read_text(path, size_max, &text);
    if (rv != 0) {
        (void)err_set(err, rv, "%s", err_text(rv));
    } else if (text_clean(text.data, text.size, TEXT_SECRET, err) == 0) {
        value = json_parse(text.data, strlen(text.data));
        if (value == NULL) {
            struct err why = {0};
            json_explain(text.data, strlen(text.data), &why);
            (void)err_set(err, TSR_EINVAL, "this is not JSON: %s", why.msg);
        }
    }
    return value;
}

/* Replaces a link by the name of its file, which need not exist yet. Returns 0 or errno. */
static int follow(char path[USER_FILE_ROOM])
{
    enum { LINKS_MAX = 40 }; /* as in Linux */
    for (unsigned n = 0; n < LINKS_MAX; n++) {
        char target[USER_FILE_ROOM];
        ssize_t size = readlink(path, target, sizeof(target));
        if (size < 0) {
            return 0; /* no link */
        }
        const char *slash = strrchr(path, '/');
        size_t folder =
            size > 0 && target[0] != '/' && slash != NULL ? (size_t)(slash + 1 - path) : 0;
        if (folder + (size_t)size >= USER_FILE_ROOM) {
            return ENAMETOOLONG;
        }
        memcpy(path + folder, target, (size_t)size);
        path[folder + (size_t)size] = '\0';
    }
    return ELOOP;
}

bool output_find(struct output *o, const char *name)
{
    struct stat st;
    char_auto_t *real = NULL;
    int error = 0;
    o->direct = o->standard = user_file_is_standard(name);
    if (o->standard) {
        return str_copy(o->path, sizeof(o->path), "standard output");
    }
    bool there = stat(name, &st) == 0;
    if (there) {
        o->direct = !S_ISREG(st.st_mode);
        real = o->direct ? NULL : realpath(name, NULL);
        error = S_ISDIR(st.st_mode) ? EISDIR : 0;
    }
    if (error == 0 && !str_copy(o->path, sizeof(o->path), real != NULL ? real : name)) {
        error = ENAMETOOLONG;
    }
    error = error == 0 && !there ? follow(o->path) : error;
    (void)snprintf(o->part, sizeof(o->part), "%s.part", o->path);
    if (error != 0) {
        complain(name, error);
    }
    return error == 0;
}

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
            complain(path, errno);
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

int output_open(const struct output *o, mode_t mode)
{
    if (!o->direct) {
        struct stat st = {0};
        int fd = part_open(o->part, mode);
        /* A killed command may have left it, with other rights. Some file systems have no rights,
         * and a new file is as they make it. */
        if (fd >= 0 && (fstat(fd, &st) != 0 || ftruncate(fd, 0) != 0 ||
                        (fchmod(fd, mode) != 0 && st.st_size > 0))) {
            complain(o->part, errno);
            (void)close(fd);
            return -1;
        }
        return fd;
    }
    /* With O_EXCL, Linux refuses a disk that is mounted, or is part of a RAID or volume group. */
    int fd =
        o->standard ? dup(STDOUT_FILENO) : open(o->path, O_WRONLY | O_EXCL | O_NOCTTY | O_CLOEXEC);
    if (fd < 0 && errno == EBUSY) {
        (void)fprintf(stderr, "tessera: %s is in use, for example by a mounted file system\n",
                      o->path);
    } else if (fd < 0) {
        complain(o->path, errno);
    }
    return fd;
}

/* After a power cut, the new name is there. */
static void sync_folder(const char *path)
{
    char folder[USER_FILE_ROOM] = ".";
    const char *slash = strrchr(path, '/');
    if (slash != NULL) {
        (void)snprintf(folder, sizeof(folder), "%.*s", slash > path ? (int)(slash - path) : 1,
                       path);
    }
    (void)fs_sync_dir(fs_real(), folder);
}

bool output_name(const struct output *o)
{
    if (rename(o->part, o->path) != 0) {
        complain(o->path, errno);
        (void)unlink(o->part);
        return false;
    }
    sync_folder(o->path);
    return true;
}

bool output_close(const struct output *o, int fd, bool whole)
{
    /* A pipe and most devices have nothing to sync. */
    bool synced = !whole || fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP;
    if (!synced) {
        complain(o->path, errno);
    }
    if (!o->direct && !(whole && synced)) {
        (void)unlink(o->part);
    }
    bool named = whole && synced && (o->direct || output_name(o));
    (void)close(fd); /* now others may write to the part */
    return named;
}
