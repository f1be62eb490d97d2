#include "agents/backup/backup_objects.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agents/batch/batch.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/compress.h"

enum { HEX = 2 * sizeof(struct chunk_id) };
static const struct {
    const char *folder, *suffix;
} kinds[] = {[BACKUP_CHUNK] = {"chunks", ".zst"}, [BACKUP_MANIFEST] = {"manifests", ""}};
static const char unreadable_suffix[] = ".unreadable";
static const char unsynced_marker[] = "tmp/unsynced";

const char *backup_objects_name(enum backup_kind kind, const struct chunk_id *id,
                                char out[BACKUP_OBJECT_NAME])
{
    char hex[HEX + 1];
    hex_encode(id->bytes, sizeof(id->bytes), hex);
    (void)snprintf(out, BACKUP_OBJECT_NAME, "%s/%.2s/%s%s", kinds[kind].folder, hex, hex,
                   kinds[kind].suffix);
    return out;
}

static const char *path_of(const struct backup_dir *dir, enum backup_kind kind,
                           const struct chunk_id *id, char out[USER_FILE_ROOM])
{
    char name[BACKUP_OBJECT_NAME];
    return backup_dir_path(dir, backup_objects_name(kind, id, name), out);
}

static const char *folder_of(const struct backup_dir *dir, enum backup_kind kind, unsigned folder,
                             char out[USER_FILE_ROOM])
{
    (void)snprintf(out, USER_FILE_ROOM, "%s/%s/%02x", dir->path, kinds[kind].folder, folder);
    return out;
}

/* The object's place in the folder `damaged`. */
static const char *damaged_path(const struct backup_dir *dir, enum backup_kind kind,
                                const struct chunk_id *id, const char *suffix,
                                char out[USER_FILE_ROOM])
{
    char name[BACKUP_OBJECT_NAME];
    (void)snprintf(out, USER_FILE_ROOM, "%s/damaged%.80s%.20s", dir->path,
                   strrchr(backup_objects_name(kind, id, name), '/'), suffix);
    return out;
}

/* --- reading -------------------------------------------------------------------------------- */

static int explain(int rv, enum backup_kind kind, const struct chunk_id *id, struct err *err)
{
    char name[BACKUP_OBJECT_NAME];
    if (rv == 0) {
        return 0;
    }
    (void)backup_objects_name(kind, id, name);
    if (rv == TSR_ENOENT || rv == TSR_ECORRUPT) {
        return err_set(err, rv, "%s is %s", name, rv == TSR_ENOENT ? "missing" : "damaged");
    }
    return err_set(err, rv, "%s cannot be read: %s", name, err_text(rv));
}

static bool has_digest(const struct chunk_id *id, const void *data, size_t size)
{
    struct chunk_id is;
    digest_batch_of_few(data, size, is.bytes);
    return chunk_id_equal(&is, id);
}

static int read_file(const char *path, size_t max, char **data_out, size_t *size_out)
{
    int rv = fs_read_file(fs_real(), path, max, data_out, size_out);
    return rv == TSR_ETOOBIG ? TSR_ECORRUPT : rv;
}

int backup_objects_read_manifest(const struct backup_dir *dir, const struct chunk_id *id,
                                 struct manifest *out, struct err *err)
{
    char path[USER_FILE_ROOM];
    char_auto_t *data = NULL;
    size_t size = 0;
    int rv = read_file(path_of(dir, BACKUP_MANIFEST, id, path), MANIFEST_BYTES_MAX, &data, &size);
    if (rv == 0) {
        rv = has_digest(id, data, size) ? manifest_decode(data, size, out) : TSR_ECORRUPT;
    }
    return explain(rv, BACKUP_MANIFEST, id, err);
}

long backup_objects_unpack(const struct chunk_id *id, const void *file, size_t file_size, void *out,
                           size_t room)
{
    long size = compress_plain_size(file, file_size);
    bool good = size > 0 && (size_t)size <= room &&
                compress_unpack(file, file_size, out, (size_t)size) == 0 &&
                has_digest(id, out, (size_t)size);
    return good ? size : TSR_ECORRUPT;
}

/* @frame may be NULL. */
static long read_chunk(const struct backup_dir *dir, const struct chunk_id *id, void *out,
                       size_t room, struct buf *frame)
{
    char path[USER_FILE_ROOM];
    char_auto_t *file = NULL;
    size_t size = 0;
    int rv = read_file(path_of(dir, BACKUP_CHUNK, id, path), compress_bound(CHUNK_BYTES_MAX), &file,
                       &size);
    if (rv == 0 && frame != NULL) {
        frame->size = 0;
        rv = buf_append(frame, file, size);
    }
    return rv != 0 ? rv : backup_objects_unpack(id, file, size, out, room);
}

int backup_objects_read_chunk(const struct backup_dir *dir, const struct manifest *m, uint32_t n,
                              void *out, struct err *err)
{
    return backup_objects_read_with_frame(dir, m, n, out, NULL, err);
}

int backup_objects_read_with_frame(const struct backup_dir *dir, const struct manifest *m,
                                   uint32_t n, void *out, struct buf *frame, struct err *err)
{
    size_t size = manifest_chunk_size(m, n);
    if (chunk_id_is_zero(&m->chunks[n])) {
        memset(out, 0, size);
        return 0;
    }
    long got = read_chunk(dir, &m->chunks[n], out, size, frame);
    if (got == (long)size) {
        return 0;
    }
    return explain(got < 0 ? (int)got : TSR_ECORRUPT, BACKUP_CHUNK, &m->chunks[n], err);
}

int backup_objects_check(const struct backup_dir *dir, enum backup_kind kind,
                         const struct chunk_id *id, void *scratch, struct err *err)
{
    if (kind == BACKUP_CHUNK) {
        long got = read_chunk(dir, id, scratch, CHUNK_BYTES_MAX, NULL);
        return explain(got < 0 ? (int)got : 0, kind, id, err);
    }
    struct manifest m = {0};
    int rv = backup_objects_read_manifest(dir, id, &m, err);
    manifest_free(&m);
    return rv;
}

/* A copy can keep the time of the last modification, but not that of the last change. */
int64_t backup_objects_stat(const struct backup_dir *dir, enum backup_kind kind,
                            const struct chunk_id *id, int64_t *changed_us_out)
{
    char path[USER_FILE_ROOM];
    struct stat st;
    *changed_us_out = INT64_MAX;
    if (stat(path_of(dir, kind, id, path), &st) != 0) {
        return err_from_errno(errno);
    }
    *changed_us_out = backup_dir_time_us(&st.st_ctim);
    return S_ISREG(st.st_mode) && st.st_size > 0 ? st.st_size : TSR_ENOENT;
}

int64_t backup_objects_size(const struct backup_dir *dir, enum backup_kind kind,
                            const struct chunk_id *id)
{
    int64_t changed_us;
    return backup_objects_stat(dir, kind, id, &changed_us);
}

bool backup_objects_is_unreadable(const struct backup_dir *dir, enum backup_kind kind,
                                  const struct chunk_id *id)
{
    char path[USER_FILE_ROOM];
    return access(damaged_path(dir, kind, id, unreadable_suffix, path), F_OK) == 0;
}

static int add_unreadable(void *ids, const char *name, bool is_dir)
{
    struct chunk_id id;
    (void)is_dir;
    bool is_note = strlen(name) > HEX && strstr(name + HEX, unreadable_suffix) != NULL &&
                   hex_decode(name, HEX, id.bytes, sizeof(id.bytes)) == 0;
    return is_note ? id_set_add(ids, &id) : 0;
}

int backup_objects_list_unreadable(const struct backup_dir *dir, struct id_set *ids)
{
    char path[USER_FILE_ROOM];
    int rv = fs_list(fs_real(), backup_dir_path(dir, "damaged", path), add_unreadable, ids);
    return rv == TSR_ENOENT ? 0 : rv;
}

struct walk {
    enum backup_kind kind;
    unsigned folder;
    backup_object_fn fn;
    void *arg;
    int said;
};

static int visit_name(void *arg, const char *name, bool is_dir)
{
    struct walk *w = arg;
    struct chunk_id id;
    if (!is_dir && strspn(name, "0123456789abcdef") == HEX &&
        strcmp(name + HEX, kinds[w->kind].suffix) == 0 &&
        hex_decode(name, HEX, id.bytes, sizeof(id.bytes)) == 0 && id.bytes[0] == w->folder) {
        w->said = w->fn(w->arg, w->kind, &id);
    }
    return w->said;
}

int backup_objects_each(const struct backup_dir *dir, enum backup_kind kind, unsigned folder,
                        backup_object_fn fn, void *arg)
{
    char path[USER_FILE_ROOM];
    struct walk w = {.kind = kind, .folder = folder, .fn = fn, .arg = arg};
    int rv = fs_list(fs_real(), folder_of(dir, kind, folder, path), visit_name, &w);
    return rv == TSR_ENOENT ? w.said : rv;
}

/* --- writing -------------------------------------------------------------------------------- */

struct tidying {
    const struct backup_dir *dir;
    bool found; /* a file of an earlier run */
};

static int remove_temporary(void *arg, const char *name, bool is_dir)
{
    struct tidying *t = arg;
    char path[USER_FILE_ROOM];
    (void)snprintf(path, sizeof(path), "%s/tmp/%.255s", t->dir->path, name);
    bool ours = !is_dir && name[strspn(name, "0123456789")] == '\0';
    t->found = t->found || ours;
    return ours ? fs_unlink(fs_real(), path) : 0;
}

/* The marker stays until the folders are synced. It need not be durable itself, because after a
 * power cut every name that is still there is on the disk. TSR_EEXIST: an earlier run has left it.
 */
static int mark_unsynced(const struct backup_dir *dir)
{
    char path[USER_FILE_ROOM];
    struct fs_file *file = NULL;
    int rv = fs_open(fs_real(), backup_dir_path(dir, unsynced_marker, path),
                     FS_WRITE | FS_CREATE | FS_EXCL, &file);
    if (rv == 0) {
        fs_close(fs_real(), file);
    }
    return rv;
}

int backup_objects_prepare(const struct backup_dir *dir, struct backup_unsynced *out,
                           struct err *err)
{
    static const char *const folders[] = {"manifests", "chunks", "tmp"};
    char path[USER_FILE_ROOM];
    for (size_t i = 0; i < array_len(folders); i++) {
        int rv = fs_mkdir(fs_real(), backup_dir_path(dir, folders[i], path));
        if (rv != 0) {
            return err_set(err, rv, "the folder %s cannot be created: %s", folders[i],
                           err_text(rv));
        }
    }
    int rv = mark_unsynced(dir);
    if (rv != 0 && rv != TSR_EEXIST) {
        return err_set(err, rv, "%s cannot be written: %s", unsynced_marker, err_text(rv));
    }
    struct tidying t = {.dir = dir, .found = rv == TSR_EEXIST};
    rv = fs_list(fs_real(), backup_dir_path(dir, "tmp", path), remove_temporary, &t);
    *out = (struct backup_unsynced){.all = t.found};
    return rv == 0 ? 0 : err_set(err, rv, "the folder tmp cannot be emptied: %s", err_text(rv));
}

static const char *temporary_path(const struct backup_dir *dir, const struct backup_temporary *t,
                                  char out[USER_FILE_ROOM])
{
    (void)snprintf(out, USER_FILE_ROOM, "%s/tmp/%u", dir->path, t->number);
    return out;
}

static int explain_unwritten(int rv, enum backup_kind kind, const struct chunk_id *id,
                             struct err *err)
{
    char name[BACKUP_OBJECT_NAME];
    return err_set(err, rv, "%s cannot be written: %s", backup_objects_name(kind, id, name),
                   err_text(rv));
}

static int write_temporary(const struct backup_dir *dir, const void *data, size_t size,
                           struct backup_temporary *out)
{
    static atomic_uint serial; /* the lock keeps other processes out */
    struct fs *fs = fs_real();
    char path[USER_FILE_ROOM];
    *out = (struct backup_temporary){.number = atomic_fetch_add(&serial, 1), .size = (int64_t)size};
    int rv =
        fs_open(fs, temporary_path(dir, out, path), FS_WRITE | FS_CREATE | FS_EXCL, &out->file);
    if (rv == 0 && (rv = fs_pwrite(fs, out->file, data, size, 0)) != 0) {
        fs_close(fs, out->file);
        (void)fs_unlink(fs, path);
    }
    return rv;
}

int backup_objects_write(const struct backup_dir *dir, enum backup_kind kind,
                         const struct chunk_id *id, const void *data, size_t size,
                         struct backup_temporary *out, struct err *err)
{
    char name[BACKUP_OBJECT_NAME];
    char_auto_t *frame = NULL;
    size_t file_size = size;
    int rv = kind == BACKUP_CHUNK ? compress_frame(data, size, &frame, &file_size) : 0;
    if (frame != NULL && (rv = compress_check(frame, file_size, data, size)) == TSR_ECORRUPT) {
        return err_set(err, rv,
                       "%s was not written, because compressing it changed its bytes: check this "
                       "machine's memory",
                       backup_objects_name(kind, id, name));
    }
    if (rv == 0) {
        rv = write_temporary(dir, frame != NULL ? frame : data, file_size, out);
    }
    return rv == 0 ? 0 : explain_unwritten(rv, kind, id, err);
}

int backup_objects_commit(const struct backup_dir *dir, struct backup_unsynced *unsynced,
                          enum backup_kind kind, const struct chunk_id *id,
                          const struct backup_temporary *temporary, struct err *err)
{
    struct fs *fs = fs_real();
    char from[USER_FILE_ROOM], to[USER_FILE_ROOM];
    (void)temporary_path(dir, temporary, from);
    int rv = fs_sync(fs, temporary->file);
    /* A backup is rarely read, so it must not push the host's images out of the page cache. */
    (void)posix_fadvise(fs_fd(fs, temporary->file), 0, 0, POSIX_FADV_DONTNEED);
    fs_close(fs, temporary->file);
    if (rv == 0) {
        atomic_store(&unsynced->folders[kind][id->bytes[0]], true);
        rv = fs_mkdir(fs, folder_of(dir, kind, id->bytes[0], to));
    }
    if (rv == 0) {
        rv = fs_rename(fs, from, path_of(dir, kind, id, to));
    }
    if (rv != 0) {
        (void)fs_unlink(fs, from);
        return explain_unwritten(rv, kind, id, err);
    }
    backup_objects_note_readable(dir, kind, id);
    return 0;
}

/* Some network file systems cannot sync a directory, and need not. */
static int sync_folder(const char *path)
{
    int rv = fs_sync_dir(fs_real(), path);
    return rv == TSR_EINVAL ? 0 : rv;
}

/* Another program may have put files there, as when somebody has copied the directory. */
static bool has_changed(const char *folder, int64_t since_us)
{
    struct stat st;
    return stat(folder, &st) == 0 ? backup_dir_time_us(&st.st_ctim) >= since_us : errno != ENOENT;
}

struct syncing {
    const struct backup_dir *dir;
    const struct backup_unsynced *unsynced;
    int64_t last_run_us;
    atomic_int failure;
};

/* The items are the folders of chunks, and then those of manifests. */
static enum batch_result sync_if_changed(void *arg, struct batch_item item)
{
    struct syncing *s = arg;
    char path[USER_FILE_ROOM];
    enum backup_kind kind = item.number < BACKUP_FOLDERS ? BACKUP_CHUNK : BACKUP_MANIFEST;
    unsigned folder = (unsigned)(item.number % BACKUP_FOLDERS);
    (void)folder_of(s->dir, kind, folder, path);
    bool changed = s->unsynced->all || atomic_load(&s->unsynced->folders[kind][folder]) ||
                   has_changed(path, s->last_run_us);
    int rv = changed ? sync_folder(path) : 0;
    if (rv == 0 || rv == TSR_ENOENT) {
        return BATCH_DONE;
    }
    atomic_store(&s->failure, rv);
    return BATCH_STOP;
}

int backup_objects_sync(const struct backup_dir *dir, const struct backup_unsynced *unsynced,
                        struct err *err)
{
    char path[USER_FILE_ROOM];
    struct syncing s = {
        .dir = dir, .unsynced = unsynced, .last_run_us = backup_dir_last_run_us(dir)};
    batch_run(&(struct batch){.name = "sync",
                              .count = array_len(kinds) * BACKUP_FOLDERS,
                              .threads = BACKUP_SYNCS_AT_ONCE,
                              .work = sync_if_changed,
                              .arg = &s});
    int rv = atomic_load(&s.failure);
    for (size_t kind = 0; rv == 0 && kind < array_len(kinds); kind++) {
        rv = sync_folder(backup_dir_path(dir, kinds[kind].folder, path));
    }
    if (rv != 0 || (rv = sync_folder(dir->path)) != 0) {
        return err_set(err, rv, "a folder cannot be synced: %s", err_text(rv));
    }
    /* A marker that stays only costs the next run its syncs. */
    (void)fs_unlink(fs_real(), backup_dir_path(dir, unsynced_marker, path));
    return 0;
}

int backup_objects_set_aside(const struct backup_dir *dir, enum backup_kind kind,
                             const struct chunk_id *id)
{
    char from[USER_FILE_ROOM], to[USER_FILE_ROOM];
    int rv = fs_mkdir(fs_real(), backup_dir_path(dir, "damaged", to));
    if (rv != 0) {
        return rv;
    }
    return fs_rename(fs_real(), path_of(dir, kind, id, from), damaged_path(dir, kind, id, "", to));
}

bool backup_objects_is_set_aside(const struct backup_dir *dir, enum backup_kind kind,
                                 const struct chunk_id *id)
{
    char path[USER_FILE_ROOM];
    return access(damaged_path(dir, kind, id, "", path), F_OK) == 0;
}

int backup_objects_note_unreadable(const struct backup_dir *dir, enum backup_kind kind,
                                   const struct chunk_id *id)
{
    char path[USER_FILE_ROOM];
    int rv = fs_mkdir(fs_real(), backup_dir_path(dir, "damaged", path));
    if (rv != 0 || backup_objects_is_unreadable(dir, kind, id)) {
        return rv;
    }
    return fs_write_file(fs_real(), damaged_path(dir, kind, id, unreadable_suffix, path), "", 0);
}

void backup_objects_note_readable(const struct backup_dir *dir, enum backup_kind kind,
                                  const struct chunk_id *id)
{
    char path[USER_FILE_ROOM];
    (void)unlink(damaged_path(dir, kind, id, unreadable_suffix, path));
}

int backup_objects_remove(const struct backup_dir *dir, enum backup_kind kind,
                          const struct chunk_id *id)
{
    char path[USER_FILE_ROOM];
    int rv = fs_unlink(fs_real(), path_of(dir, kind, id, path));
    if (rv == 0) {
        backup_objects_note_readable(dir, kind, id);
    }
    return rv;
}
