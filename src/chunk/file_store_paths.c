/* Finds and opens the file of an object, which has one of two names if it is a chunk.
 *
 * A put adds no second file beside a good one. But a chunk can have both, its "twins", if two puts
 * meet while the setting changes, or after a crash in the repair of a bad file. Then the plain one
 * counts, and whatever removes the chunk removes both. */
#include <stdio.h>
#include <stdlib.h>

#include "chunk/file_store_parts.h"

void file_store_path(const struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                     bool packed, char *out)
{
    char hex[65];
    hex_encode(id->bytes, sizeof id->bytes, hex);
    snprintf(out, PATH_MAX_BYTES, "%s/%s/%.2s/%s%s", fs->dir, file_store_dirs[kind], hex, hex,
             packed ? CHUNK_FILE_SUFFIX : "");
}

int file_store_locate(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                      bool *packed_out, struct fs_stat *st_out)
{
    char path[PATH_MAX_BYTES];
    file_store_path(fs, kind, id, false, path);
    int rv = fs_stat(fs->fs, path, st_out);
    *packed_out = rv == TSR_ENOENT && kind == CHUNK_DATA;
    if (!*packed_out) {
        return rv;
    }
    file_store_path(fs, kind, id, true, path);
    return fs_stat(fs->fs, path, st_out);
}

static int open_file(struct file_store *fs, const char *path, bool packed, struct chunk_place *out)
{
    struct fs_file *f;
    struct fs_stat st;
    int rv = fs_open(fs->fs, path, FS_READ, &f);
    if (rv != 0) {
        return rv;
    }
    rv = fs_fstat(fs->fs, f, &st);
    if (rv != 0 || st.size < 0) {
        fs_close(fs->fs, f);
        return rv != 0 ? rv : TSR_EIO;
    }
    *out = (struct chunk_place){
        .fd = fs_fd(fs->fs, f),
        .size = (size_t)st.size,
        .packed = packed,
        .file = f,
        .stamp = {st.inode, (uint64_t)st.size, (uint64_t)st.mtime_ns, (uint64_t)st.ctime_ns},
    };
    return 0;
}

int file_store_open_path(struct file_store *fs, const char *path, bool packed,
                         struct chunk_place *out)
{
    int rv = open_file(fs, path, packed, out);
    return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
}

int file_store_open_object(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                           struct chunk_place *out)
{
    char path[PATH_MAX_BYTES];
    file_store_path(fs, kind, id, false, path);
    int rv = open_file(fs, path, false, out);
    if (rv == TSR_ENOENT && kind == CHUNK_DATA) {
        file_store_path(fs, kind, id, true, path);
        rv = open_file(fs, path, true, out);
    }
    return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
}

int file_store_read_good(struct file_store *fs, const char *path, const struct chunk_id *id,
                         bool packed, char **data_out, size_t *size_out)
{
    int rv = fs_read_file(fs->fs, path, OBJECT_MAX, data_out, size_out);
    if (rv != 0) {
        return rv == TSR_ETOOBIG ? TSR_ECORRUPT : rv;
    }
    rv = chunk_file_verify((struct chunk_file){*data_out, *size_out, packed}, id);
    if (rv != 0) {
        free(*data_out);
        *data_out = NULL;
    }
    return rv;
}

/* A twin that could not be read may be good, so the other name must be durable before it goes. */
int file_store_drop_twin(struct file_store *fs, const struct chunk_id *id, bool packed)
{
    char twin[PATH_MAX_BYTES];
    struct fs_stat st;
    file_store_path(fs, CHUNK_DATA, id, !packed, twin);
    if (fs_stat(fs->fs, twin, &st) == TSR_ENOENT) {
        return 0;
    }
    int rv = file_store_sync_dir(fs, CHUNK_DATA, id->bytes[0]);
    if (rv != 0) {
        return rv;
    }
    rv = fs_unlink(fs->fs, twin);
    atomic_fetch_add(&dir_of(fs, CHUNK_DATA, id)->changed, 1);
    return rv == TSR_ENOENT ? 0 : rv;
}
