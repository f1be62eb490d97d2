/* One file that belongs to root, left there by a command that root ran, is enough to stop a host.
 * The call that fails knows only a number then. So this looks for the file, and says whose it is,
 * and what to type. */
#include "tessera/sys/usable.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/err.h"
#include "tessera/base/str.h"

enum { USER_TEXT = 64 };

struct search {
    const char *top; /* what the operator has to mend as a whole */
    bool written;
    char *why;
};

static int say(const struct search *s, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

static int say(const struct search *s, int code, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(s->why, USABLE_WHY, fmt, args);
    va_end(args);
    return code;
}

/* A name that chown(1) takes. */
static const char *user_text(uid_t uid, char out[USER_TEXT])
{
    const struct passwd *p = getpwuid(uid);
    if (p == NULL || !str_copy(out, USER_TEXT, p->pw_name)) {
        (void)snprintf(out, USER_TEXT, "%u", (unsigned)uid);
    }
    return out;
}

static int read_only(const struct search *s, const char *path)
{
    return say(s, TSR_EIO,
               "%s is on a read-only file system. The kernel makes one read-only when its disk "
               "fails: read the kernel log, check the disk, and mount it writable (findmnt -T %s "
               "shows it)",
               path, path);
}

static int forbidden(const struct search *s, const char *path)
{
    char owner[USER_TEXT], self[USER_TEXT];
    struct stat st;
    (void)user_text(geteuid(), self);
    if (stat(path, &st) != 0) {
        return say(s, TSR_EFORBIDDEN,
                   "user %s, as which this process runs, may not enter a directory above %s", self,
                   path);
    }
    if (st.st_uid == geteuid()) {
        return say(s, TSR_EFORBIDDEN,
                   "the mode %04o of %s does not let its owner %s use it: chmod -R u+rwX %s",
                   (unsigned)st.st_mode & 07777, path, self, s->top);
    }
    return say(s, TSR_EFORBIDDEN,
               "%s belongs to user %s, and this process runs as %s: chown -R %s: %s", path,
               user_text(st.st_uid, owner), self, self, s->top);
}

static int trouble(const struct search *s, const char *path, int errnum)
{
    switch (errnum) {
    case EROFS:
        return read_only(s, path);
    case EACCES:
    case EPERM:
        return forbidden(s, path);
    default:
        return say(s, err_from_errno(errnum), "%s: %s", path, strerror(errnum));
    }
}

/* After a disk error the kernel refuses to write, but the mount may still look writable. Only with
 * @syncs does the device itself take part. 0, or what the kernel says. */
static int try_to_write(const char *folder, bool syncs)
{
    int fd = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    bool works = fd >= 0 && (!syncs || (write(fd, "probe", 5) >= 0 && fdatasync(fd) == 0));
    int errnum = works ? 0 : errno;
    if (fd >= 0) {
        (void)close(fd);
    }
    return errnum == EROFS || errnum == EIO ? errnum : 0;
}

int usable_for_writes(const char *folder)
{
    return try_to_write(folder, true) == 0 ? 0 : TSR_EIO;
}

/* A file that goes away meanwhile, and a socket, are no trouble. */
static int look(const struct search *s, const char *path, unsigned depth)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        return errno == ENOENT ? 0 : trouble(s, path, errno);
    }
    bool folder = S_ISDIR(st.st_mode);
    if (!folder && !S_ISREG(st.st_mode)) {
        return 0;
    }
    int needed = R_OK | (folder ? W_OK | X_OK : s->written ? W_OK : 0);
    if (faccessat(AT_FDCWD, path, needed, AT_EACCESS) != 0) {
        return trouble(s, path, errno);
    }
    int refused = folder ? try_to_write(path, false) : 0;
    if (refused != 0) {
        return trouble(s, path, refused);
    }
    DIR *dir = folder && depth > 0 ? opendir(path) : NULL;
    int rv = 0;
    const struct dirent *entry = NULL;
    while (rv == 0 && dir != NULL && (entry = readdir(dir)) != NULL) {
        char below[PATH_MAX];
        int n = snprintf(below, sizeof(below), "%s/%s", path, entry->d_name);
        if (n < (int)sizeof(below) && strcmp(entry->d_name, ".") != 0 &&
            strcmp(entry->d_name, "..") != 0 && strcmp(entry->d_name, "lost+found") != 0) {
            rv = look(s, below, depth - 1);
        }
    }
    if (dir != NULL) {
        (void)closedir(dir);
    }
    return rv;
}

/* ENOTDIR: a file has the name of a directory above. */
static bool is_absent(int errnum)
{
    return errnum == ENOENT || errnum == ENOTDIR;
}

/* The nearest directory above @path that exists must let this process create the next one. */
static int look_above(const struct search *s, const char *path)
{
    char above[PATH_MAX];
    struct stat st;
    (void)str_copy(above, sizeof(above), path);
    do {
        char *slash = strrchr(above, '/');
        if (slash == NULL) {
            (void)str_copy(above, sizeof(above), ".");
        } else {
            slash[slash == above ? 1 : 0] = '\0';
        }
    } while (lstat(above, &st) != 0 && is_absent(errno) && strcmp(above, "/") != 0 &&
             strcmp(above, ".") != 0);
    if (stat(above, &st) == 0 && !S_ISDIR(st.st_mode)) {
        return say(s, TSR_EEXIST, "%s cannot be created, because %s is a file", path, above);
    }
    if (faccessat(AT_FDCWD, above, W_OK | X_OK, AT_EACCESS) == 0) {
        return 0;
    }
    if (errno != EACCES && errno != EPERM) {
        return trouble(s, above, errno);
    }
    char self[USER_TEXT];
    (void)user_text(geteuid(), self);
    return say(s, TSR_EFORBIDDEN,
               "user %s, as which this process runs, may create nothing in %s: run as root: "
               "install -d -o %s -m 750 %s",
               self, above, self, path);
}

int usable_data_dir(const char *data_dir, char why[USABLE_WHY])
{
    static const struct {
        const char *name;
        unsigned depth;
        bool written;
    } parts[] = {{NULL, 0, false},    {"lock", 0, true},  {"host.json", 0, false},
                 {"certs", 1, false}, {"raft", 1, true},  {"meta", 1, true},
                 {"index", 1, true},  {"blobs", 2, false}};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < sizeof(parts) / sizeof(parts[0]); i++) {
        rv = usable(data_dir, parts[i].name, parts[i].depth, parts[i].written, why);
    }
    return rv;
}

int usable(const char *top, const char *name, unsigned depth, bool written, char why[USABLE_WHY])
{
    struct search s = {.top = top, .written = written, .why = why};
    struct stat st;
    char path[PATH_MAX], target[PATH_MAX];
    int n = snprintf(path, sizeof(path), "%s%s%s", top, name != NULL ? "/" : "",
                     name != NULL ? name : "");
    why[0] = '\0';
    if (n >= (int)sizeof(path)) {
        return say(&s, TSR_ETOOBIG, "%.100s...: the path is too long", path);
    }
    if (lstat(path, &st) != 0) {
        return is_absent(errno) ? look_above(&s, path) : trouble(&s, path, errno);
    }
    if (S_ISLNK(st.st_mode) && stat(path, &st) != 0) {
        int errnum = errno;
        ssize_t size = readlink(path, target, sizeof(target) - 1);
        target[size > 0 ? size : 0] = '\0';
        return errnum != ENOENT ? trouble(&s, path, errnum)
                                : say(&s, TSR_ENOENT,
                                      "%s is a symbolic link to %s, which does not exist: mount "
                                      "its disk, or correct the link",
                                      path, target);
    }
    return S_ISDIR(st.st_mode) || (depth == 0 && name != NULL)
               ? look(&s, path, depth)
               : say(&s, TSR_EEXIST, "%s is a file, and not a directory", path);
}
