/* The file store: one file for each chunk and each manifest.
 *
 *   <dir>/identity                      {cluster, host, uuid}: whose disk this is
 *   <dir>/chunks/ab/abcdef...           <dir>/manifests/ab/abcdef...
 *   <dir>/chunks/ab/abcdef....zst       a packed chunk (chunk_file.h)
 *   <dir>/tmp/<n>                       being written; emptied at open
 *   <dir>/quarantine/abcdef....<n>      bad copies, for a person to look at
 *   <dir>/trash/abcdef....c.<due>.<n>   discarded objects (trash_store.h)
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
 * result is an error and never "not found". A directory that somebody has deleted is made again
 * while the identity is there. Thread: any (disk pool). */
#include "chunk/file_store_parts.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"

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

static int write_via_tmp(struct file_store *fs, const char *path, struct chunk_file file)
{
    char tmp[PATH_MAX_BYTES];
    snprintf(tmp, sizeof tmp, "%s/tmp/%llu", fs->dir, atomic_fetch_add(&fs->tmp_next, 1));
    int rv = file.packed ? file_store_mark(fs) : 0;
    if (rv == 0) {
        rv = write_synced(fs, tmp, file.data, file.size);
    }
    if (rv == 0) {
        rv = fs_rename(fs->fs, tmp, path);
    }
    if (rv != 0) {
        fs_unlink(fs->fs, tmp);
    }
    if (rv == TSR_EIO) {
        atomic_store(&fs->refused, true);
    }
    return rv;
}

int file_store_write(struct file_store *fs, const char *path, struct chunk_file file)
{
    int rv = write_via_tmp(fs, path, file);
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = file_store_mend(fs); /* a directory was deleted, or the disk is gone */
    if (rv == 0) {
        rv = write_via_tmp(fs, path, file);
    }
    return rv == TSR_ENOENT ? TSR_EIO : rv;
}

static int write_object(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                        struct chunk_file file)
{
    char path[PATH_MAX_BYTES];
    file_store_path(fs, kind, id, file.packed, path);
    int rv = file_store_write(fs, path, file);
    if (rv == 0) {
        atomic_fetch_add(&dir_of(fs, kind, id)->changed, 1);
        trash_store_clear(&fs->base, kind, id);
    }
    return rv;
}

static bool has_bytes(struct file_store *fs, const char *path, const void *data, size_t size)
{
    struct fs_stat st;
    char *found = NULL;
    size_t found_size = 0;
    int rv = fs_stat(fs->fs, path, &st) == 0 && st.size == (int64_t)size ? TSR_EIO : TSR_ENOENT;
    for (unsigned i = 0; rv == TSR_EIO && i < READ_ATTEMPTS; i++) {
        rv = fs_read_file(fs->fs, path, size, &found, &found_size);
    }
    if (rv != 0) {
        return false;
    }
    bool same = found_size == size && memcmp(found, data, size) == 0;
    free(found);
    return same;
}

/* The log stops when the inodes run out, and then no image can be deleted to free some. So image
 * data leaves the last ones to the log, as it does with bytes. Small uploads can use
 * hundreds between two looks at the free space, so puts check as well. */
static bool has_inode_to_spare(struct file_store *fs)
{
    enum { UNCHECKED_PUTS_MAX = 32 };
    struct fs_space space = {0};
    if (atomic_fetch_add(&fs->unchecked_puts, 1) < UNCHECKED_PUTS_MAX) {
        return true;
    }
    if (fs_space(fs->fs, fs->dir, &space) == 0 && space.few_inodes) {
        return false;
    }
    atomic_store(&fs->unchecked_puts, 0);
    return true;
}

int64_t file_store_available(const struct fs_space *space, int64_t trash_bytes)
{
    return space->few_inodes && trash_bytes == 0 ? 0 : space->available + trash_bytes;
}

/* Whether the chunk has a good file of the kind @packed: 0, TSR_ENOENT, or what is wrong with it.
 */
static int check_file(struct file_store *fs, const struct chunk_id *id, bool packed)
{
    char path[PATH_MAX_BYTES];
    char_auto_t *data = NULL;
    size_t size;
    file_store_path(fs, CHUNK_DATA, id, packed, path);
    return file_store_read_good(fs, path, id, packed, &data, &size);
}

static int write_with_room(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                           struct chunk_file file)
{
    /* The file system may need more than the bytes, or have a quota that its figures hide. */
    int64_t bytes = (int64_t)file.size;
    trash_store_make_room(&s, 1, bytes);
    if (!has_inode_to_spare(of(s))) {
        return TSR_ENOSPC;
    }
    int rv = write_object(of(s), kind, id, file);
    while (rv == TSR_ENOSPC && trash_store_evict(&s, 1, bytes)) {
        rv = write_object(of(s), kind, id, file);
        bytes *= 2;
    }
    return rv;
}

int file_store_put(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                   struct chunk_file file)
{
    struct file_store *fs = of(s);
    struct fs_stat st;
    char path[PATH_MAX_BYTES];
    file_store_path(fs, kind, id, file.packed, path);
    bool withheld = trash_store_withholds(s, kind, id);
    int twin = kind == CHUNK_DATA ? check_file(fs, id, !file.packed) : TSR_ENOENT;
    if (twin == 0 && fs_stat(fs->fs, path, &st) == TSR_ENOENT) {
        trash_store_clear(s, kind, id);
        return 0;
    }
    bool is_there = !withheld && has_bytes(fs, path, file.data, file.size);
    int rv = is_there ? 0 : write_with_room(s, kind, id, file);
    bool twin_is_bad = twin != 0 && twin != TSR_ENOENT;
    return rv == 0 && twin_is_bad ? file_store_drop_twin(fs, id, file.packed) : rv;
}

static int store_put(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                     const void *data, size_t size)
{
    return file_store_put(s, kind, id, (struct chunk_file){.data = data, .size = size});
}

static int store_put_packed(struct chunk_store *s, const struct chunk_id *id, const void *file,
                            size_t size)
{
    return file_store_put(s, CHUNK_DATA, id,
                          (struct chunk_file){.data = file, .size = size, .packed = true});
}

/* --- get ------------------------------------------------------------------------------------ */

static int store_open(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                      struct chunk_place *out)
{
    return trash_store_withholds(s, kind, id) ? file_store_absent(of(s))
                                              : file_store_open_object(of(s), kind, id, out);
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
    long n = place.packed ? TSR_ENOTSUP : TSR_ETOOBIG;
    if (!place.packed && place.size <= capacity) {
        n = s->ops->read(s, &place, data, place.size, 0);
    }
    s->ops->close(s, &place);
    return n;
}

static int store_has(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    struct fs_stat st;
    bool packed;
    int rv = trash_store_withholds(s, kind, id) ? TSR_ENOENT
                                                : file_store_locate(fs, kind, id, &packed, &st);
    return rv == TSR_ENOENT ? file_store_absent(fs) : rv;
}

/* --- remove --------------------------------------------------------------------------------- */

static int store_remove(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id)
{
    struct file_store *fs = of(s);
    char path[PATH_MAX_BYTES];
    file_store_path(fs, kind, id, false, path);
    int rv = fs_unlink(fs->fs, path);
    if (kind == CHUNK_DATA && (rv == 0 || rv == TSR_ENOENT)) {
        atomic_fetch_add(&dir_of(fs, kind, id)->changed, rv == 0);
        file_store_path(fs, kind, id, true, path);
        int packed = fs_unlink(fs->fs, path);
        rv = packed == TSR_ENOENT ? rv : packed;
    }
    if (rv == TSR_ENOENT) {
        return file_store_absent(fs);
    }
    if (rv == 0) {
        atomic_fetch_add(&dir_of(fs, kind, id)->changed, 1);
        trash_store_clear(s, kind, id);
    }
    return rv;
}

/* --- sync ----------------------------------------------------------------------------------- */

/* Writes an object again under a new file, because its old name may not be on disk. */
static int write_again(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id)
{
    char path[PATH_MAX_BYTES];
    char_auto_t *data = NULL;
    struct chunk_file file = {0};
    struct fs_stat st;
    int rv = file_store_locate(fs, kind, id, &file.packed, &st);
    if (rv == 0) {
        file_store_path(fs, kind, id, file.packed, path);
        rv = file_store_read_good(fs, path, id, file.packed, &data, &file.size);
    }
    if (rv == TSR_ENOENT) {
        return 0; /* a removal that must become durable */
    }
    if (rv != 0) {
        return rv == TSR_ECORRUPT ? TSR_EIO : rv;
    }
    file.data = data;
    return write_object(fs, kind, id, file);
}

int file_store_sync_dir(struct file_store *fs, enum chunk_kind kind, unsigned n)
{
    struct dir_state *d = &fs->dirs[kind][n];
    char path[PATH_MAX_BYTES];
    unsigned changed = atomic_load(&d->changed);
    unsigned synced = atomic_load(&d->synced);
    if ((int)(changed - synced) <= 0) {
        return 0;
    }
    file_store_dir_path(fs, kind, n, path);
    int rv = fs_sync_dir(fs->fs, path);
    if (rv == TSR_ENOENT) { /* it is gone with its files, and no sync was tried */
        (void)file_store_mend(fs);
        return TSR_EIO;
    }
    if (rv != 0) {
        log_error("chunk", "sync of a directory failed dir=%s/%02x error=%s", file_store_dirs[kind],
                  n, err_name(rv));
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
        int rv = touched[n] ? file_store_sync_dir(fs, kind, n) : 0;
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
    bool packed = e->kind == CHUNK_DATA && size > 64 && strcmp(name + 64, CHUNK_FILE_SUFFIX) == 0;
    if (is_dir || (size != 64 && !packed) || hex_decode(name, 64, id.bytes, 32) != 0 ||
        id.bytes[0] != e->dir) {
        return 0; /* not ours */
    }
    return trash_store_withholds(&e->fs->base, e->kind, &id) ? 0 : e->cb(e->arg, e->kind, &id, 0);
}

static int each_in_dir(struct each_state *e)
{
    char path[PATH_MAX_BYTES];
    file_store_dir_path(e->fs, e->kind, e->dir, path);
    int rv = fs_list(e->fs->fs, path, each_name, e);
    return rv == TSR_ENOENT ? TSR_EIO : rv;
}

static int append_name(void *arg, enum chunk_kind kind, const struct chunk_id *id, size_t size)
{
    (void)kind;
    (void)size;
    return name_set_append(arg, id);
}

int file_store_names(struct chunk_store *s, enum chunk_kind kind, unsigned dir,
                     struct name_set *out)
{
    struct each_state e = {.fs = of(s), .kind = kind, .dir = dir, .cb = append_name, .arg = out};
    out->count = 0;
    int rv = each_in_dir(&e);
    name_set_sort(out);
    return rv;
}

static int store_each(struct chunk_store *s, chunk_store_each_cb cb, void *arg)
{
    struct each_state e = {.fs = of(s), .cb = cb, .arg = arg};
    static const enum chunk_kind order[2] = {CHUNK_MANIFEST, CHUNK_DATA};
    for (unsigned k = 0; k < 2; k++) {
        e.kind = order[k];
        for (e.dir = 0; e.dir < DIRS; e.dir++) {
            int rv = each_in_dir(&e);
            if (rv != 0) {
                return rv;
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
    if (rv == TSR_ENOENT && file_store_mend(of(s)) == 0) {
        rv = write_synced(of(s), path, "probe", 5);
    }
    if (rv != TSR_EIO) {
        fs_unlink(of(s)->fs, path);
    }
    return rv;
}

void file_store_test_writes(struct chunk_store *s)
{
    if (file_store_check(of(s)) == 0 && file_store_probe(s) == TSR_EIO) {
        atomic_store(&of(s)->refused, true);
    }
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
    if (rv != 0) {
        return rv;
    }
    rv = fs_space(of(s)->fs, of(s)->dir, &space);
    if (rv != 0) {
        return rv;
    }
    out->total_bytes = space.total;
    out->available_bytes = file_store_available(&space, trash_store_bytes(s));
    out->disk = space.read_only || !takes_writes(of(s)) ? CHUNK_DISK_READONLY : CHUNK_DISK_FINE;
    return 0;
}

static void store_free(struct chunk_store *s)
{
    trash_store_free(&of(s)->trash);
    pthread_mutex_destroy(&of(s)->marking);
    free(of(s));
}

static const struct chunk_store_ops file_store_ops = {
    .put = store_put,
    .put_packed = store_put_packed,
    .get = chunk_store_get,
    .read = store_read,
    .open = store_open,
    .close = store_close,
    .has = store_has,
    .remove = store_remove,
    .discard = trash_store_discard,
    .quarantine = trash_store_quarantine,
    .find = trash_store_find,
    .may_find = trash_store_may_find,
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
    trash_store_init(&store->trash);
    (void)pthread_mutex_init(&store->marking, NULL);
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
    int rv = file_store_open_dir(of(store), cluster_id, host_id, err);
    if (rv != 0) {
        store_free(store);
        return rv;
    }
    *out = store;
    return 0;
}
