#include "tessera/client/user_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/client/observer.h"
#include "tessera/sys/fs.h"

void user_file_complain(const char *path, int error)
{
    observer_problem("%s: %s", path, strerror(error));
}

bool user_file_is_standard(const char *path)
{
    return strcmp(path, "-") == 0;
}

int user_file_open(const char *path, int flags)
{
    return user_file_is_standard(path) ? dup(STDIN_FILENO) : open(path, flags | O_CLOEXEC);
}

int user_file_load(const char *path, size_t max, struct buf *out)
{
    char piece[4096];
    int fd = user_file_open(path, O_RDONLY), error = 0;
    if (fd < 0) {
        return errno;
    }
    for (ssize_t n; error == 0 && (n = read(fd, piece, sizeof(piece))) != 0;) {
        if (n < 0) {
            error = errno;
        } else if (buf_append(out, piece, (size_t)n) != 0) {
            error = ENOMEM;
        } else if (out->size > max) {
            error = EFBIG;
        }
    }
    (void)close(fd);
    return error;
}

/* -1: unknown, as of pipes. */
static int64_t size_of(int fd, const struct stat *st)
{
    if (!S_ISBLK(st->st_mode)) { /* a part of standard input may have been read already */
        int64_t at = S_ISREG(st->st_mode) ? (int64_t)lseek(fd, 0, SEEK_CUR) : -1;
        if (at < 0) {
            return -1;
        }
        return st->st_size > at ? (int64_t)st->st_size - at : 0;
    }
    off_t end = lseek(fd, 0, SEEK_END);
    return lseek(fd, 0, SEEK_SET) == 0 ? (int64_t)end : -1;
}

int user_file_read(const char *path, int64_t *size_out)
{
    struct stat st = {0};
    int fd = user_file_open(path, O_RDONLY);
    int error = fd < 0 || fstat(fd, &st) != 0 ? errno : 0;
    if (S_ISDIR(st.st_mode)) {
        error = EISDIR;
    }
    if (error != 0) {
        user_file_complain(path, error);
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
        tsr_assert(text.data != NULL);
        value = json_parse(text.data, strlen(text.data));
        if (value == NULL) {
            struct err why = {0};
            json_explain(text.data, strlen(text.data), &why);
            (void)err_set(err, TSR_EINVAL, "this is not JSON: %s", why.msg);
        }
    }
    return value;
}
