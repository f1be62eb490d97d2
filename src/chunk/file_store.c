/* The file store: one file for each chunk and each manifest.
 *
 *   <dir>/identity                      {cluster, host, uuid}: whose disk this is
 *   <dir>/chunks/ab/abcdef...           <dir>/manifests/ab/abcdef...
 *   <dir>/tmp/<n>                       being written; emptied at open
 *   <dir>/quarantine/abcdef....<n>      bad copies, for a person to look at
 *   <dir>/trash/abcdef....c.<due>.<n>   discarded objects (aside.h)
 *
 * A put writes tmp/<n> without the zeros, syncs it, and renames it. It bypasses the page cache, so
 * that an upload neither pays for new pages nor evicts the images that are in use. It syncs the
 * data at once and leaves nothing to the seal, because puts run on several disk threads while the
 * network delivers the next chunk. A seal of 4 GiB then syncs at most 256 directories instead of
 * 1,000 files. `sync` makes the names durable: each directory counts its changes, and a sync covers
 * all changes that were counted before it.
 *
 * A put that fails leaves at most a file in tmp/. We never repeat a failed sync of a directory,
 * because nobody knows which of its names are on disk. Instead each later sync writes the objects
 * of that directory again under new files (`suspect`), until the store is opened again. If the
 * directory is not ours, or if it was unmounted while we run (the identity file is gone), the
 * result is an error and never "not found". Thread: any (disk pool); only atomic counters are
 * shared. */
#include "chunk/file_store_parts.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"
#include "tessera/chunk/owner.h"

#define WAY_OUT                                                                              \
    "put that file back from a copy. Or rename blobs/ and index/ in data_dir, and the host " \
    "fetches its images from the others. To keep them, see docs/disks.md"

static const char *const kind_names[2] = {"chunks", "manifests"};

static void dir_path(const struct file_store *fs, enum chunk_kind kind, unsigned n, char *out)
{
    snprintf(out, PATH_MAX_BYTES, "%s/%s/%02x", fs->dir, kind_names[kind], n);
}

void file_store_path(const struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                     char *out)
{
    char hex[65];
    hex_encode(id->bytes, sizeof id->bytes, hex);
    snprintf(out, PATH_MAX_BYTES, "%s/%s/%.2s/%s", fs->dir, kind_names[kind], hex, hex);
}

int file_store_check(struct file_store *fs)
{
    char path[PATH_MAX_BYTES], uuid[33], *text;
    size_t size;
    snprintf(path, sizeof path, "%s/identity", fs->dir);
    int rv = fs_read_file(fs->fs, path, IDENTITY_MAX, &text, &size);
    if (rv != 0) {
        return rv;
    }
    hex_encode(fs->base.uuid, sizeof fs->base.uuid, uuid);
    rv = strstr(text, uuid) != NULL ? 0 : TSR_ENOENT;
    free(text);
    return rv;
}

int file_store_absent(struct file_store *fs)
{
    return file_store_check(fs) == 0 ? TSR_ENOENT : TSR_EIO;
}

/* --- put ------------------------------------------------------------------------------------ */

/* Zeros are not written. They stay holes, which take no room and read as zeros. The file gets its
 * size first, because XFS allocates ahead of a file that grows and so fills the holes. */
static int write_sparse(struct file_store *fs, struct fs_file *f, const void *data, size_t size)
{
    size_t at = 0, length;
    int rv = fs_truncate(fs->fs, f, (int64_t)size);
    if (!fs->never_sync) {
        fs_bypass_cache(fs->fs, f);
    }
    while (rv == 0 && sparse_next(data, size, &at, &length)) {
        rv = fs_pwrite(fs->fs, f, (const uint8_t *)data + at, length, (int64_t)at);
        at += length;
    }
    return rv;
}

static int write_synced(struct file_store *fs, const char *path, const void *data, size_t size)
{
    struct fs_file *f;
    int rv = fs_open(fs->fs, path, FS_WRITE | FS_CREATE | FS_TRUNC, &f);
    if (rv != 0) {
        return rv;
    }
    rv = write_sparse(fs, f, data, size);
#ifndef TSR_BREAK_CHUNK_SYNC
    if (rv == 0 && !fs->never_sync) {
        rv = fs_sync(fs->fs, f);
    }
#endif
    fs_close(fs->fs, f);
    return rv;
}

static int write_object(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                        const void *data, size_t size)
{
    char tmp[PATH_MAX_BYTES], path[PATH_MAX_BYTES];
    snprintf(tmp, sizeof tmp, "%s/tmp/%llu", fs->dir, atomic_fetch_add(&fs->tmp_next, 1));
    file_store_path(fs, kind, id, path);
    int rv = write_synced(fs, tmp, data, size);
    if (rv == 0) {
        rv = fs_rename(fs->fs, tmp, path);
    }
    if (rv != 0) {
        fs_unlink(fs->fs, tmp);
        if (rv == TSR_EIO) {
            atomic_store(&fs->refused, true);
        }
        return rv == TSR_ENOENT ? TSR_EIO : rv; /* tmp/ is missing: the disk is gone */
    }
    atomic_fetch_add(&dir_of(fs, kind, id)->changed, 1);
    return 0;
}

static int store_put(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                     const void *data, size_t size)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES];
    struct fs_stat st;
    file_store_path(fs, kind, id, path);
    if (fs_stat(fs->fs, path, &st) == 0 && st.size == (int64_t)size) {
        return 0;
    }
    /* The file system may need more than the bytes, or have a quota that its figures hide. */
    int64_t bytes = (int64_t)size;
    aside_make_room(&s, 1, bytes);
    int rv = write_object(fs, kind, id, data, size);
    while (rv == TSR_ENOSPC && aside_evict(&s, 1, bytes)) {
        rv = write_object(fs, kind, id, data, size);
        bytes *= 2;
    }
    return rv;
}

/* --- get ------------------------------------------------------------------------------------ */

static int store_open(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                      struct chunk_place *out)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES];
    struct fs_file *f;
    struct fs_stat st;
    file_store_path(fs, kind, id, path);
    int rv = fs_open(fs->fs, path, FS_READ, &f);
    if (rv != 0) {
        return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
    }
    rv = fs_fstat(fs->fs, f, &st);
    if (rv != 0 || st.size < 0) {
        fs_close(fs->fs, f);
        return rv != 0 ? rv : TSR_EIO;
    }
    *out = (struct chunk_place){
        .fd = fs_fd(fs->fs, f),
        .size = (size_t)st.size,
        .file = f,
        .stamp = {st.inode, (uint64_t)st.size, (uint64_t)st.mtime_ns, (uint64_t)st.ctime_ns},
    };
    return 0;
}

static void store_close(struct chunk_store *s, struct chunk_place *place)
{
    fs_close(of(s)->fs, place->file);
    place->file = NULL;
    place->fd = -1;
}

static long store_read(struct chunk_store *s, const struct chunk_place *place, void *data,
                       size_t size, size_t offset)
{
    if (place->uncached) {
        fs_bypass_cache(of(s)->fs, place->file);
    }
    return fs_pread(of(s)->fs, place->file, data, size, (int64_t)offset);
}

long chunk_store_get(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                     void *data, size_t capacity)
{
    struct chunk_place place;
    int rv = s->ops->open(s, kind, id, &place);
    if (rv != 0) {
        return rv;
    }
    long n = TSR_ETOOBIG;
    if (place.size <= capacity) {
        n = s->ops->read(s, &place, data, place.size, 0);
    }
    s->ops->close(s, &place);
    return n;
}

static int store_has(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES];
    struct fs_stat st;
    file_store_path(fs, kind, id, path);
    int rv = fs_stat(fs->fs, path, &st);
    return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
}

/* --- remove, quarantine --------------------------------------------------------------------- */

static int store_remove(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES];
    file_store_path(fs, kind, id, path);
    int rv = fs_unlink(fs->fs, path);
    if (rv == TSR_ENOENT) {
        return file_store_absent(fs);
    }
    if (rv == 0) {
        atomic_fetch_add(&dir_of(fs, kind, id)->changed, 1);
    }
    return rv;
}

static int store_quarantine(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES], target[PATH_MAX_BYTES], hex[65];
    struct fs_stat st;
    file_store_path(fs, kind, id, path);
    hex_encode(id->bytes, sizeof id->bytes, hex);
    do { /* earlier bad copies stay, for a person to look at */
        snprintf(target, sizeof target, "%s/quarantine/%s.%llu", fs->dir, hex,
                 atomic_fetch_add(&fs->quarantine_next, 1));
    } while (fs_stat(fs->fs, target, &st) == 0);
    int rv = fs_rename(fs->fs, path, target);
    if (rv == TSR_ENOENT) {
        return file_store_absent(fs);
    }
    if (rv == 0) {
        atomic_fetch_add(&dir_of(fs, kind, id)->changed, 1);
    }
    return rv;
}

/* --- sync ----------------------------------------------------------------------------------- */

/* Writes an object again under a new file, because its old name may not be on disk. */
static int write_again(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id)
{
    char path[PATH_MAX_BYTES];
    char *data;
    size_t size;
    file_store_path(fs, kind, id, path);
    int rv = fs_read_file(fs->fs, path, OBJECT_MAX, &data, &size);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv; /* a removal that must become durable */
    }
    rv = write_object(fs, kind, id, data, size);
    free(data);
    return rv;
}

static int sync_one_dir(struct file_store *fs, enum chunk_kind kind, unsigned n)
{
    struct dir_state *d = &fs->dirs[kind][n];
    char path[PATH_MAX_BYTES];
    unsigned changed = atomic_load(&d->changed);
    unsigned synced = atomic_load(&d->synced);
    if ((int)(changed - synced) <= 0) {
        return 0;
    }
    dir_path(fs, kind, n, path);
    int rv = fs_sync_dir(fs->fs, path);
    if (rv != 0) {
        log_error("chunk", "sync of a directory failed dir=%s/%02x error=%s", kind_names[kind], n,
                  err_name(rv));
        atomic_store(&d->suspect, true);
        return rv;
    }
    while ((int)(changed - synced) > 0 &&
           !atomic_compare_exchange_weak(&d->synced, &synced, changed)) {
    }
    return 0;
}

static int store_sync(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *ids,
                      size_t count)
{
    struct file_store *fs = of(s);
    bool touched[DIRS] = {false};
    for (size_t i = 0; i < count; i++) {
        touched[ids[i].bytes[0]] = true;
        if (atomic_load(&dir_of(fs, kind, &ids[i])->suspect)) {
            int rv = write_again(fs, kind, &ids[i]);
            if (rv != 0) {
                return rv;
            }
        }
    }
    for (unsigned n = 0; n < DIRS; n++) {
        int rv = touched[n] ? sync_one_dir(fs, kind, n) : 0;
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* --- each, stats ---------------------------------------------------------------------------- */

struct each_state {
    struct file_store *fs;
    enum chunk_kind kind;
    unsigned dir;
    chunk_store_each_cb cb;
    void *arg;
};

static int each_name(void *arg, const char *name, bool is_dir)
{
    struct each_state *e = arg;
    struct chunk_id id;
    size_t size = strlen(name);
    if (is_dir || size != 64 || hex_decode(name, size, id.bytes, 32) != 0 ||
        id.bytes[0] != e->dir) {
        return 0; /* not ours */
    }
    return e->cb(e->arg, e->kind, &id, 0);
}

static int store_each(struct chunk_store *s, chunk_store_each_cb cb, void *arg)
{
    struct each_state e = {.fs = of(s), .cb = cb, .arg = arg};
    static const enum chunk_kind order[2] = {CHUNK_MANIFEST, CHUNK_DATA};
    for (unsigned k = 0; k < 2; k++) {
        e.kind = order[k];
        for (e.dir = 0; e.dir < DIRS; e.dir++) {
            char path[PATH_MAX_BYTES];
            dir_path(e.fs, e.kind, e.dir, path);
            int rv = fs_list(e.fs->fs, path, each_name, &e);
            if (rv != 0) {
                return rv == TSR_ENOENT ? TSR_EIO : rv;
            }
        }
    }
    return 0;
}

int file_store_probe(struct chunk_store *s)
{
    char path[PATH_MAX_BYTES];
    snprintf(path, sizeof path, "%s/tmp/probe", of(s)->dir);
    int rv = write_synced(of(s), path, "probe", 5);
    if (rv != TSR_EIO) {
        fs_unlink(of(s)->fs, path);
    }
    return rv;
}

/* After a disk error, a file system may refuse all writes although it is mounted writable. So after
 * a write that failed, tries another one. */
static bool takes_writes(struct file_store *fs)
{
    if (!atomic_load(&fs->refused)) {
        return true;
    }
    int rv = file_store_probe(&fs->base);
    if (rv != TSR_EIO) {
        atomic_store(&fs->refused, false);
    }
    return rv != TSR_EIO;
}

static int store_stats(struct chunk_store *s, struct chunk_store_stats *out)
{
    struct fs_space space;
    *out = (struct chunk_store_stats){.disk = CHUNK_DISK_GONE};
    int rv = file_store_check(of(s));
    if (rv == TSR_ENOENT) {
        return 0;
    }
    rv = rv == 0 ? fs_space(of(s)->fs, of(s)->dir, &space) : rv;
    if (rv == 0) {
        out->total_bytes = space.total;
        out->available_bytes = space.available + aside_trash_bytes(s);
        out->disk = space.read_only || !takes_writes(of(s)) ? CHUNK_DISK_READONLY : CHUNK_DISK_FINE;
    }
    return rv;
}

static void store_free(struct chunk_store *s)
{
    aside_free(&of(s)->aside);
    free(of(s));
}

/* --- open ----------------------------------------------------------------------------------- */

static int read_identity(struct file_store *fs, const char *cluster_id, uint64_t host_id,
                         struct err *err)
{
    struct chunk_owner owner;
    int rv = chunk_owner_read(fs->fs, fs->dir, &owner);
    if (rv == TSR_ECORRUPT) {
        return err_set(err, rv, "blobs/identity in data_dir is damaged: " WAY_OUT);
    }
    if (rv == 0 && (strcmp(owner.cluster_id, cluster_id) != 0 || owner.host_id != host_id)) {
        return err_set(err, TSR_ECORRUPT,
                       "blobs/ in data_dir belongs to host %llu of cluster %.64s, not to this "
                       "host: mount this host's own disk there",
                       (unsigned long long)owner.host_id, owner.cluster_id);
    }
    if (rv == 0) {
        memcpy(fs->base.uuid, owner.uuid, sizeof(owner.uuid));
    }
    return rv;
}

static int make_dirs(struct file_store *fs)
{
    char path[PATH_MAX_BYTES];
    static const char *const names[] = {"chunks", "manifests", "tmp", "quarantine", "trash"};
    size_t count = array_len(names) - (fs->never_sync ? 1 : 0); /* a cache has no trash */
    for (unsigned i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%s", fs->dir, names[i]);
        int rv = fs_mkdir(fs->fs, path);
        for (unsigned n = 0; rv == 0 && i < 2 && n < DIRS; n++) {
            char sub[PATH_MAX_BYTES];
            dir_path(fs, (enum chunk_kind)i, n, sub);
            rv = fs_mkdir(fs->fs, sub);
        }
        if (rv == 0 && i < 2) {
            rv = fs_sync_dir(fs->fs, path);
        }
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

int file_store_claim(struct chunk_store *s, const char *cluster_id, uint64_t host_id)
{
    int rv = sync_parents(of(s));
    return rv == 0 ? chunk_owner_write(of(s)->fs, of(s)->dir, cluster_id, host_id, s->uuid) : rv;
}

int file_store_prepare(struct chunk_store *s)
{
    struct file_store *fs = of(s);
    char tmp[PATH_MAX_BYTES];
    snprintf(tmp, sizeof tmp, "%s/tmp", fs->dir);
    for (unsigned i = 0; i < 2 * DIRS; i++) { /* earlier changes may not be on disk yet */
        atomic_fetch_add(&fs->dirs[i / DIRS][i % DIRS].changed, 1);
    }
    int rv = make_dirs(fs);
    aside_load(s);
    return rv == 0 ? fs_list(fs->fs, tmp, note_leftover, fs) : rv;
}

int file_store_erase(struct chunk_store *s)
{
    static const char *const names[] = {"chunks", "manifests", "quarantine",
                                        "trash",  "tmp",       "identity"};
    char path[PATH_MAX_BYTES];
    int rv = file_store_check(of(s));
    if (rv == 0) {
        (void)aside_evict(&s, 1, INT64_MAX);
    }
    for (unsigned i = 0; rv == 0 && i < 2 * DIRS + array_len(names); i++) {
        if (i < 2 * DIRS) {
            dir_path(of(s), (enum chunk_kind)(i / DIRS), i % DIRS, path);
        } else {
            snprintf(path, sizeof path, "%s/%s", of(s)->dir, names[i - 2 * DIRS]);
        }
        rv = fs_unlink(of(s)->fs, path);
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    return rv;
}

static int open_dir(struct file_store *fs, const char *cluster_id, uint64_t host_id,
                    struct err *err)
{
    int rv = fs_mkdirs(fs->fs, fs->dir);
    if (rv != 0) {
        return err_set(err, rv, "cannot create the image directory: %s", err_text(rv));
    }
    rv = read_identity(fs, cluster_id, host_id, err);
    if (rv == TSR_ENOENT) {
        rv = check_fresh(fs, err);
        rv = rv == 0 ? file_store_claim(&fs->base, cluster_id, host_id) : rv;
    }
    rv = rv == 0 ? file_store_prepare(&fs->base) : rv;
    if (rv != 0 && (err == NULL || err->code != rv)) {
        err_set(err, rv, "image directory cannot be opened: %s", err_text(rv));
    }
    return rv;
}

static const struct chunk_store_ops file_store_ops = {
    .put = store_put,
    .get = chunk_store_get,
    .read = store_read,
    .open = store_open,
    .close = store_close,
    .has = store_has,
    .remove = store_remove,
    .discard = aside_discard,
    .quarantine = store_quarantine,
    .sync = store_sync,
    .each = store_each,
    .stats = store_stats,
    .free = store_free,
};

struct chunk_store *file_store_new(struct fs *fs, const char *dir, const uint8_t uuid[16])
{
    struct file_store *store = calloc(1, sizeof *store);
    if (store == NULL) {
        return NULL;
    }
    store->base.ops = &file_store_ops;
    store->fs = fs;
    aside_init(&store->aside);
    memcpy(store->base.uuid, uuid, sizeof store->base.uuid);
    str_copy(store->dir, sizeof store->dir, dir);
    return &store->base;
}

void file_store_never_sync(struct chunk_store *s)
{
    of(s)->never_sync = true;
}

int file_store_open(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                    const uint8_t random[16], struct chunk_store **out, struct err *err)
{
    if (strlen(dir) >= sizeof((struct file_store *)NULL)->dir || strlen(cluster_id) > 127) {
        return err_set(err, TSR_EINVAL, "image directory path is too long");
    }
    struct chunk_store *store = file_store_new(fs, dir, random);
    if (store == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    int rv = open_dir(of(store), cluster_id, host_id, err);
    if (rv != 0) {
        store_free(store);
        return rv;
    }
    *out = store;
    return 0;
}
