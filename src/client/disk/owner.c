#include "tessera/client/disk_owner.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DEPTH_MAX = 8 }; /* a disk has fewer levels */

struct gift {
    uid_t uid;
    gid_t gid;
    dev_t device;
};

/* Returns NULL at the end, and then errno is 0 unless reading failed. */
static const char *next_name(DIR *dir)
{
    const struct dirent *e;
    do {
        errno = 0;
        e = readdir(dir);
    } while (e != NULL && (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
                           strcmp(e->d_name, "lost+found") == 0));
    return e != NULL ? e->d_name : NULL;
}

bool disk_owner_is_laid_out(const char *dir)
{
    int fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool found = faccessat(fd, "identity", F_OK, 0) == 0 && faccessat(fd, "chunks", F_OK, 0) == 0;
    (void)close(fd);
    return found;
}

bool disk_owner_is_blank(const char *dir)
{
    DIR *d = opendir(dir);
    if (d == NULL) {
        return false;
    }
    bool blank = next_name(d) == NULL && errno == 0;
    (void)closedir(d);
    return blank;
}

static int give(int parent, const char *name, struct gift *g, int depth);

static int give_content(int path_fd, struct gift *g, int depth)
{
    int fd = openat(path_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    DIR *dir = fdopendir(fd);
    if (dir == NULL) {
        (void)close(fd);
        return ENOMEM;
    }
    const char *name;
    int error;
    do {
        name = next_name(dir);
        error = name != NULL ? give(fd, name, g, depth + 1) : errno;
    } while (name != NULL && error == 0);
    (void)closedir(dir);
    return error;
}

/* A file with a second name may also be somebody's file outside the disk. */
static int give_opened(int fd, struct gift *g, int depth)
{
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return errno;
    }
    g->device = depth == 0 ? st.st_dev : g->device;
    bool is_dir = S_ISDIR(st.st_mode);
    if (st.st_dev != g->device || !(is_dir || (S_ISREG(st.st_mode) && st.st_nlink == 1))) {
        return 0;
    }
    if (is_dir && depth >= DEPTH_MAX) {
        return ELOOP;
    }
    int error = is_dir ? give_content(fd, g, depth) : 0;
    return error == 0 && fchownat(fd, "", g->uid, g->gid, AT_EMPTY_PATH) != 0 ? errno : error;
}

/* The check and the change use one descriptor, so nobody can swap the file between them. */
static int give(int parent, const char *name, struct gift *g, int depth)
{
    int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC | (depth == 0 ? O_DIRECTORY : 0));
    if (fd < 0) {
        return errno == ENOENT && depth > 0 ? 0 : errno;
    }
    int error = give_opened(fd, g, depth);
    (void)close(fd);
    return error;
}

int disk_owner_give(const char *dir, uid_t uid, gid_t gid)
{
    return give(AT_FDCWD, dir, &(struct gift){.uid = uid, .gid = gid}, 0);
}
