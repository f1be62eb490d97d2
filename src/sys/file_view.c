#include "tessera/sys/file_view.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/err.h"

/* Returns the range that has the byte *@at, which becomes relative to it. NULL: there is none. */
static const struct file_range *locate(const struct file_view *v, int64_t *at)
{
    for (size_t n = 0; n < v->count; n++) {
        if (*at < v->ranges[n].size) {
            return &v->ranges[n];
        }
        *at -= v->ranges[n].size;
    }
    return NULL;
}

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

long file_view_read(const struct file_view *v, void *data, size_t size, int64_t at)
{
    if (at < (int64_t)v->head_size) {
        int64_t n = least((int64_t)size, (int64_t)v->head_size - at);
        memcpy(data, (const char *)v->head + at, (size_t)n);
        return n;
    }
    const struct file_range *r = locate(v, &at);
    if (r == NULL) {
        return 0;
    }
    ssize_t n = pread(r->fd, data, (size_t)least((int64_t)size, r->size - at), r->offset + at);
    return n >= 0 ? n : err_from_errno(errno);
}

bool file_view_is_hole(const struct file_view *v, int64_t from, int64_t to)
{
    if (from < (int64_t)v->head_size) {
        return false;
    }
    while (from < to) {
        int64_t at = from;
        const struct file_range *r = locate(v, &at);
        if (r == NULL) {
            return true;
        }
        int64_t size = least(to - from, r->size - at);
        off_t data = lseek(r->fd, r->offset + at, SEEK_DATA);
        if (data >= 0 ? data < r->offset + at + size : errno != ENXIO) {
            return false;
        }
        from += size;
    }
    return true;
}

static bool same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static enum file_change change_of(const struct file_range *r)
{
    struct stat now;
    if (fstat(r->fd, &now) != 0 || now.st_size != r->was.st_size) {
        return FILE_RESIZED;
    }
    if (!same_time(now.st_mtim, r->was.st_mtim)) {
        return FILE_MODIFIED;
    }
    return same_time(now.st_ctim, r->was.st_ctim) ? FILE_SAME : FILE_TOUCHED;
}

enum file_change file_view_change(const struct file_view *v)
{
    enum file_change gravest = FILE_SAME;
    for (size_t n = 0; n < v->count; n++) {
        enum file_change change = change_of(&v->ranges[n]);
        gravest = change > gravest ? change : gravest;
    }
    return gravest;
}

void file_view_accept_touch(const struct file_view *v)
{
    for (size_t n = 0; n < v->count; n++) {
        struct stat now;
        if (fstat(v->ranges[n].fd, &now) == 0) {
            v->ranges[n].was.st_ctim = now.st_ctim;
        }
    }
}
