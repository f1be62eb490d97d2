#include "tessera/sys/kv_fence.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/err.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

/* LMDB's magic number and the version follow the head of a page, which has 16 bytes. */
static const uint32_t header[128] = {[4] = 0xBEEFC0DE, [5] = 0x54530002};

static bool join(char out[PATH_MAX], const char *dir, const char *name)
{
    return snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

/* 1, 0, or an error. */
static int is_fenced(const char *dir)
{
    char path[PATH_MAX], *data = NULL;
    size_t size = 0;
    int rv = join(path, dir, "data.mdb")
                 ? fs_read_file(fs_real(), path, sizeof(header), &data, &size)
                 : TSR_EINVAL;
    if (rv == 0) {
        rv = size == sizeof(header) && memcmp(data, header, size) == 0;
    }
    free(data);
    return rv == TSR_ENOENT || rv == TSR_ETOOBIG ? 0 : rv;
}

/* The disk may be too full for a new lock file when the store is next opened. If this fails, LMDB
 * makes one then. */
static void keep_lock_file(const char *dir)
{
    char from[PATH_MAX], to[PATH_MAX];
    if (join(from, dir, "lock.mdb") && join(to, dir, "2/lock.mdb")) {
        (void)fs_rename(fs_real(), from, to);
    }
}

int kv_fence(const char *dir)
{
    char below[PATH_MAX], from[PATH_MAX], to[PATH_MAX];
    struct fs *fs = fs_real();
    if (!join(below, dir, "2") || !join(from, dir, "data.mdb") || !join(to, dir, "2/data.mdb")) {
        return TSR_EINVAL;
    }
    int rv = is_fenced(dir);
    if (rv != 0) {
        return rv > 0 ? 0 : rv;
    }
    rv = fs_mkdirs(fs, below);
    if (rv == 0 && access(from, F_OK) == 0) {
        (void)fs_unlink(fs, to); /* of an attempt that was interrupted */
        /* With a second name, the store is in its place at every moment. */
        rv = link(from, to) == 0 ? 0 : fs_rename(fs, from, to);
        keep_lock_file(dir);
    }
    rv = rv == 0 ? fs_sync_dir(fs, below) : rv;
    return rv == 0 ? fs_write_file(fs, from, header, sizeof(header)) : rv;
}

int kv_fence_follow(char *dir, size_t size)
{
    size_t length = strlen(dir);
    int rv = is_fenced(dir);
    if (rv <= 0) {
        return rv;
    }
    return str_copy(dir + length, size - length, "/2") ? 0 : TSR_EINVAL;
}
