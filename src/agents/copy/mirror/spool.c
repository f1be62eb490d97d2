#include "agents/copy/mirror/spool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/str.h"
#include "tessera/client/observer.h"

static const char suffix[] = ".spooled";
enum { DIGITS = 64, NAME = DIGITS + sizeof(suffix) };

static void name_of(const struct chunk_id *id, char out[NAME])
{
    hex_encode(id->bytes, sizeof(id->bytes), out);
    memcpy(out + DIGITS, suffix, sizeof(suffix));
}

static int fail(const struct spool *s, struct err *err)
{
    return err_set(err, TSR_ENOSPC, "the spool directory %.200s cannot be used: %s", s->path,
                   strerror(errno));
}

/* Errors show when the directory is opened. */
static void make_directories(const char *path)
{
    char part[4096];
    (void)str_copy(part, sizeof(part), path);
    for (char *slash = strchr(part, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(part, 0700);
        *slash = '/';
    }
    (void)mkdir(part, 0700);
}

int spool_open(struct spool *s, const char *path, struct err *err)
{
    make_directories(path);
    *s = (struct spool){.path = path, .fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (s->fd < 0) {
        return fail(s, err);
    }
    if (flock(s->fd, LOCK_EX | LOCK_NB) == 0) {
        return 0;
    }
    if (errno == EWOULDBLOCK) {
        observer_problem("waiting for another run that uses %s", path);
    }
    return flock(s->fd, LOCK_EX) == 0 ? 0 : fail(s, err);
}

int spool_put(const struct spool *s, const struct chunk_id *id, const struct buf *frame,
              struct err *err)
{
    char name[NAME];
    name_of(id, name);
    (void)unlinkat(s->fd, name, 0);
    int fd = openat(s->fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return fail(s, err);
    }
    size_t done = 0;
    ssize_t n = 0;
    while (done < frame->size && (n = write(fd, frame->data + done, frame->size - done)) > 0) {
        done += (size_t)n;
    }
    int rv = done == frame->size ? 0 : fail(s, err);
    (void)close(fd);
    if (rv != 0) {
        (void)unlinkat(s->fd, name, 0);
    }
    return rv;
}

bool spool_get(const struct spool *s, const struct chunk_id *id, size_t size_max, struct buf *out)
{
    char name[NAME], part[1 << 16];
    name_of(id, name);
    int fd = openat(s->fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    ssize_t n = 1;
    while (n > 0 && out->size <= size_max && !out->failed) {
        n = read(fd, part, sizeof(part));
        (void)buf_append(out, part, n > 0 ? (size_t)n : 0);
    }
    (void)close(fd);
    return n == 0 && out->size > 0;
}

void spool_drop(const struct spool *s, const struct chunk_id *id)
{
    char name[NAME];
    name_of(id, name);
    (void)unlinkat(s->fd, name, 0);
}

static void drop_all(const struct spool *s)
{
    DIR *dir = opendir(s->path);
    if (dir == NULL) {
        return;
    }
    for (const struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
        if (strspn(e->d_name, "0123456789abcdef") == DIGITS &&
            strcmp(e->d_name + DIGITS, suffix) == 0) {
            (void)unlinkat(s->fd, e->d_name, 0);
        }
    }
    (void)closedir(dir);
}

void spool_close(struct spool *s, bool clear)
{
    if (s->fd < 0) {
        return;
    }
    if (clear) {
        drop_all(s);
    }
    (void)close(s->fd);
    s->fd = -1;
}
