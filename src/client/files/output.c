/* Where a command writes what the user asked for. See user_file.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <wchar.h>

#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/observer.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/fs.h"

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
        user_file_complain(name, error);
    }
    return error == 0;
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
            user_file_complain(o->part, errno);
            (void)close(fd);
            return -1;
        }
        return fd;
    }
    (void)fwide(stdout,
                -1); /* this may be standard output, to which the program must add nothing */
    /* With O_EXCL, Linux refuses a disk that is mounted, or is part of a RAID or volume group. */
    int fd =
        o->standard ? dup(STDOUT_FILENO) : open(o->path, O_WRONLY | O_EXCL | O_NOCTTY | O_CLOEXEC);
    if (fd < 0 && errno == EBUSY) {
        observer_problem("%s is in use, for example by a mounted file system", o->path);
    } else if (fd < 0) {
        user_file_complain(o->path, errno);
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
        user_file_complain(o->path, errno);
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
        user_file_complain(o->path, errno);
    }
    if (!o->direct && !(whole && synced)) {
        (void)unlink(o->part);
    }
    bool named = whole && synced && (o->direct || output_name(o));
    (void)close(fd); /* now others may write to the part */
    return named;
}
