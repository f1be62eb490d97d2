/* The directories and the identity of a file store: making, mending and erasing them. */
#include <stdio.h>
#include <string.h>

#include "chunk/claim_files.h"
#include "chunk/file_store_parts.h"
#include "tessera/base/str.h"

#define WAY_OUT                                                                              \
    "put that file back from a copy. Or rename blobs/ and index/ in data_dir, and the host " \
    "fetches its images from the others. To keep them, see docs/disks.md"

const char *const file_store_dirs[TOP_DIRS] = {"chunks", "manifests", "tmp", "quarantine", "trash"};

void file_store_dir_path(const struct file_store *fs, enum chunk_kind kind, unsigned n, char *out)
{
    snprintf(out, PATH_MAX_BYTES, "%s/%s/%02x", fs->dir, file_store_dirs[kind], n);
}

static int read_identity(struct file_store *fs, const char *cluster_id, uint64_t host_id,
                         struct err *err)
{
    struct chunk_owner owner;
    int rv = chunk_owner_read(fs->fs, fs->dir, &owner);
    if (rv == TSR_ECORRUPT) {
        return err_set(err, rv, "blobs/identity in data_dir is damaged: " WAY_OUT);
    }
    if (rv != 0) {
        return rv;
    }
    if (strcmp(owner.cluster_id, cluster_id) != 0 || owner.host_id != host_id) {
        return err_set(err, TSR_ECORRUPT,
                       "blobs/ in data_dir belongs to host %llu of cluster %.64s, not to this "
                       "host: mount this host's own disk there",
                       (unsigned long long)owner.host_id, owner.cluster_id);
    }
    memcpy(fs->base.uuid, owner.uuid, sizeof(owner.uuid));
    return 0;
}

static int make_dirs(struct file_store *fs)
{
    char path[PATH_MAX_BYTES];
    size_t count = TOP_DIRS - (fs->never_sync ? 1 : 0); /* a cache has no trash */
    for (unsigned i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%s", fs->dir, file_store_dirs[i]);
        int rv = fs_mkdir(fs->fs, path);
        if (rv != 0) {
            return rv;
        }
        if (i >= 2) {
            continue; /* only chunks and manifests have subdirectories */
        }
        for (unsigned n = 0; n < DIRS; n++) {
            char sub[PATH_MAX_BYTES];
            file_store_dir_path(fs, (enum chunk_kind)i, n, sub);
            rv = fs_mkdir(fs->fs, sub);
            if (rv != 0) {
                return rv;
            }
        }
        rv = fs_sync_dir(fs->fs, path);
        if (rv != 0) {
            return rv;
        }
    }
    return fs_sync_dir(fs->fs, fs->dir);
}

int file_store_mend(struct file_store *fs)
{
    return file_store_check(fs) == 0 ? make_dirs(fs) : TSR_EIO;
}

/* The times of chunks/ and manifests/ change only when one of their directories comes or goes. */
static int read_layout(struct file_store *fs, unsigned count, uint64_t *out)
{
    char path[PATH_MAX_BYTES];
    struct fs_stat st;
    *out = 0;
    for (unsigned i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%s", fs->dir, file_store_dirs[i]);
        int rv = fs_stat(fs->fs, path, &st);
        if (rv != 0) {
            return rv;
        }
        *out += i < 2 ? st.inode + (uint64_t)st.mtime_ns : 0;
    }
    return 0;
}

bool file_store_tend(struct chunk_store *s)
{
    struct file_store *fs = of(s);
    uint64_t layout;
    int rv = read_layout(fs, TOP_DIRS, &layout);
    if (rv == 0 ? layout == fs->layout : rv != TSR_ENOENT) {
        return false;
    }
    if (file_store_mend(fs) != 0 || read_layout(fs, 2, &layout) != 0) {
        return false;
    }
    return atomic_exchange(&fs->layout, layout) != layout;
}

int file_store_describe(struct chunk_store *s, struct buf *out)
{
    int rv = buf_append(out, s->uuid, sizeof(s->uuid));
    for (unsigned i = 0; rv == 0 && i < 2 * DIRS; i++) {
        char path[PATH_MAX_BYTES];
        struct fs_stat st;
        file_store_dir_path(of(s), (enum chunk_kind)(i / DIRS), i % DIRS, path);
        rv = fs_stat(of(s)->fs, path, &st);
        if (rv == 0) {
            const uint64_t stamp[] = {st.inode, (uint64_t)st.mtime_ns, (uint64_t)st.ctime_ns};
            rv = buf_append(out, stamp, sizeof(stamp));
        }
    }
    return rv;
}

static int note_leftover(void *arg, const char *name, bool is_dir)
{
    struct file_store *fs = arg;
    char path[PATH_MAX_BYTES];
    snprintf(path, sizeof path, "%s/tmp/%s", fs->dir, name);
    return is_dir ? 0 : fs_unlink(fs->fs, path);
}

/* Chunks or manifests without an identity file belong to somebody else, or to a half-restored
 * disk. */
static int check_fresh(struct file_store *fs, struct err *err)
{
    char path[PATH_MAX_BYTES];
    struct fs_stat st;
    snprintf(path, sizeof path, "%s/quarantine", fs->dir);
    if (fs_stat(fs->fs, path, &st) == 0) {
        return err_set(err, TSR_ECORRUPT,
                       "blobs/ in data_dir has data, but no file identity: " WAY_OUT);
    }
    return 0;
}

/* Syncs the directory's own name, and the names of parents that were made with it. Parents that
 * belong to others may refuse, but they existed before. */
static int sync_parents(struct file_store *fs)
{
    char path[PATH_MAX_BYTES];
    str_copy(path, sizeof path, fs->dir);
    for (char *slash = strrchr(path, '/'); slash != NULL; slash = strrchr(path, '/')) {
        bool root = slash == path;
        slash[root ? 1 : 0] = '\0';
        int rv = fs_sync_dir(fs->fs, path);
        if (rv != 0 && rv != TSR_EFORBIDDEN) {
            return rv;
        }
        if (root) {
            return 0;
        }
    }
    int rv =
        fs_sync_dir(fs->fs, "."); /* a relative path: its first name is in the working directory */
    return rv == TSR_EFORBIDDEN ? 0 : rv;
}

int file_store_write_identity(struct chunk_store *s, const char *cluster_id, uint64_t host_id)
{
    int rv = sync_parents(of(s));
    return rv == 0 ? chunk_owner_write(of(s)->fs, of(s)->dir, cluster_id, host_id, s->uuid) : rv;
}

bool file_store_is_marked(struct chunk_store *s)
{
    return of(s)->marked;
}

/* The identity is read each time, because an older copy of the disk may have been mounted. A mark
 * that this process has not written may be only in the page cache, so it is written once more. */
int file_store_mark(struct file_store *fs)
{
    struct chunk_owner owner;
    pthread_mutex_lock(&fs->marking);
    int rv = chunk_owner_read(fs->fs, fs->dir, &owner);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT ||
        (rv == 0 && memcmp(owner.uuid, fs->base.uuid, sizeof(owner.uuid)) != 0)) {
        rv = TSR_EIO; /* it is not our disk any more */
    } else if (rv == 0 && !(owner.packed && fs->mark_synced)) {
        rv = chunk_owner_mark_packed(fs->fs, fs->dir);
        fs->mark_synced = rv == 0;
        fs->marked = owner.packed || rv == 0;
    }
    pthread_mutex_unlock(&fs->marking);
    return rv;
}

int file_store_prepare(struct chunk_store *s)
{
    struct file_store *fs = of(s);
    char tmp[PATH_MAX_BYTES];
    snprintf(tmp, sizeof tmp, "%s/tmp", fs->dir);
    for (unsigned i = 0; i < 2 * DIRS; i++) { /* earlier changes may not be on disk yet */
        atomic_fetch_add(&fs->dirs[i / DIRS][i % DIRS].changed, 1);
    }
    struct chunk_owner owner;
    fs->marked = chunk_owner_read(fs->fs, fs->dir, &owner) == 0 && owner.packed;
    fs->mark_synced = false;
    int rv = make_dirs(fs);
    uint64_t layout = 0;
    if (rv == 0) {
        rv = read_layout(fs, 2, &layout);
    }
    fs->layout = layout;
    trash_store_load(s);
    if (rv != 0) {
        return rv;
    }
    return fs_list(fs->fs, tmp, note_leftover, fs);
}

int file_store_erase(struct chunk_store *s)
{
    static const char *const names[] = {"chunks", "manifests", "quarantine",
                                        "trash",  "tmp",       "identity"};
    char path[PATH_MAX_BYTES];
    int rv = file_store_check(of(s));
    if (rv != 0) {
        return rv;
    }
    rv = claim_files_erase(s);
    if (rv != 0) {
        return rv;
    }
    for (unsigned i = 0; i < 2 * DIRS + array_len(names); i++) {
        if (i < 2 * DIRS) {
            file_store_dir_path(of(s), (enum chunk_kind)(i / DIRS), i % DIRS, path);
        } else {
            snprintf(path, sizeof path, "%s/%s", of(s)->dir, names[i - 2 * DIRS]);
        }
        rv = fs_unlink(of(s)->fs, path);
        if (rv != 0 && rv != TSR_ENOENT) {
            return rv;
        }
    }
    return 0;
}

static int identify_and_prepare(struct file_store *fs, const char *cluster_id, uint64_t host_id,
                                struct err *err)
{
    int rv = read_identity(fs, cluster_id, host_id, err);
    if (rv == TSR_ENOENT) {
        rv = check_fresh(fs, err);
        if (rv != 0) {
            return rv;
        }
        rv = file_store_write_identity(&fs->base, cluster_id, host_id);
    }
    if (rv != 0) {
        return rv;
    }
    return file_store_prepare(&fs->base);
}

int file_store_open_dir(struct file_store *fs, const char *cluster_id, uint64_t host_id,
                        struct err *err)
{
    int rv = fs_mkdirs(fs->fs, fs->dir);
    if (rv == TSR_EIO) {
        return err_set(err, rv, "the disk of %s fails: check it, and mount it again", fs->dir);
    }
    if (rv != 0) {
        return err_set(err, rv, "cannot create the image directory: %s", err_text(rv));
    }
    rv = identify_and_prepare(fs, cluster_id, host_id, err);
    if (rv != 0 && (err == NULL || err->code != rv)) {
        err_set(err, rv, "image directory cannot be opened: %s", err_text(rv));
    }
    return rv;
}
