#include "sys/store/lmdb_env.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/store/lmdb_back.h"
#include "tessera/base/err.h"
#include "tessera/base/log.h"

enum { READERS_MAX = 4096, STORE_DAMAGED_EXIT = 65 /* EX_DATAERR: operator needed */ };
enum { LOCK_BYTES = READERS_MAX * 64 + 8192 }; /* 64 for each reader, and a head */

int lmdb_code(int rv)
{
    switch (rv) {
    case 0:
        return 0;
    case MDB_NOTFOUND:
        return TSR_ENOENT;
    case MDB_MAP_FULL:
        return TSR_ENOSPC;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
        return TSR_ECORRUPT;
    case MDB_VERSION_MISMATCH:
        return TSR_ENOTSUP;
    case MDB_PANIC: /* writing a meta page failed earlier: the disk is at fault, not the data */
        return TSR_EIO;
    case MDB_READERS_FULL:
    case MDB_TXN_FULL:
        return TSR_EBUSY;
    case MDB_BAD_VALSIZE:
    case MDB_BAD_DBI:
    case MDB_BAD_TXN:
    case MDB_DBS_FULL:
    case MDB_INCOMPATIBLE:
        return TSR_EINVAL;
    default:
        return rv > 0 ? err_from_errno(rv) : TSR_EIO;
    }
}

/* --- damage that LMDB meets ------------------------------------------------------------------- */

static void (*damage_fn)(const char *reason);

void kv_on_damage(void (*fn)(const char *reason))
{
    damage_fn = fn;
}

/* LMDB met an impossible page, so nothing more may be read from or written to this store. */
static void on_assert(MDB_env *env, const char *text)
{
    const char *path = "";
    char reason[160];
    (void)mdb_env_get_path(env, &path);
    const char *file = strstr(path, "/data.mdb"); /* the path names the file or its folder */
    const char *end = file != NULL ? file : path + strlen(path);
    const char *slash = memrchr(path, '/', (size_t)(end - path));
    const char *name = slash != NULL ? slash + 1 : path;
    (void)snprintf(reason, sizeof(reason), "the store in %.*s/ is damaged (%.80s)",
                   (int)(end - name), name, text);
    if (damage_fn != NULL) {
        damage_fn(reason);
    }
    log_error("kv", "this host stops: %s", reason);
    log_exit(STORE_DAMAGED_EXIT);
}

/* --- opening ---------------------------------------------------------------------------------- */

static int open_env(const char *path, uint64_t map_bytes, unsigned flags, MDB_env **env_out)
{
    int dead = 0;
    MDB_env *env = NULL;
    int rv = mdb_env_create(&env);
    if (rv != 0) {
        return lmdb_code(rv);
    }
    (void)mdb_env_set_assert(env, on_assert);
    rv = mdb_env_set_mapsize(env, map_bytes);
    if (rv == 0) {
        rv = mdb_env_set_maxreaders(env, READERS_MAX);
    }
    if (rv == 0) {
        rv = mdb_env_set_maxdbs(env, KV_DBS_MAX);
    }
    if (rv == 0) {
        rv = mdb_env_open(env, path, flags, 0600);
    }
    if (rv == 0) {
        rv = mdb_reader_check(env, &dead);
    }
    if (dead > 0) {
        log_warn("kv", "cleared %d stale readers", dead);
    }
    if (rv != 0) {
        mdb_env_close(env);
        return lmdb_code(rv);
    }
    *env_out = env;
    return 0;
}

/* --- making ----------------------------------------------------------------------------------- */

static int remove_file(const char *path, const char *name)
{
    char full[LMDB_PATH_BYTES];
    int rv = lmdb_path(full, path, name);
    return rv != 0 || unlink(full) == 0 || errno == ENOENT ? rv : err_from_errno(errno);
}

static int remove_all(const char *path)
{
    static const char *const names[] = {"data.mdb", "data.new", "data.new-lock", "synced", "clean"};
    int rv = 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && rv == 0; i++) {
        rv = remove_file(path, names[i]);
    }
    return rv;
}

int lmdb_env_dbs(MDB_txn *txn, const struct lmdb_names *names, MDB_dbi *dbis_out)
{
    int rv = 0;
    for (unsigned i = 0; i < names->count && rv == 0; i++) {
        rv = mdb_dbi_open(txn, names->names[i], MDB_CREATE, &dbis_out[i]);
    }
    return lmdb_code(rv);
}

/* Creates its databases, and makes everything durable. */
static int fill_new(MDB_env *env, const struct lmdb_names *names, enum kv_sync_mode mode)
{
    MDB_txn *txn;
    MDB_dbi dbis[KV_DBS_MAX];
    int rv = lmdb_code(mdb_txn_begin(env, NULL, 0, &txn));
    if (rv != 0) {
        return rv;
    }
    rv = lmdb_env_dbs(txn, names, dbis);
    if (rv != 0) {
        mdb_txn_abort(txn);
        return rv;
    }
    rv = lmdb_code(mdb_txn_commit(txn));
    return rv != 0 || mode == KV_SYNC_NONE ? rv : lmdb_code(mdb_env_sync(env, 1));
}

static int note_new(const char *path, MDB_env *env)
{
    struct lmdb_synced synced;
    struct lmdb_note note;
    bool damaged;
    mdb_filehandle_t fd;
    MDB_envinfo info;
    if (mdb_env_get_fd(env, &fd) != 0 || mdb_env_info(env, &info) != 0) {
        return TSR_EIO;
    }
    int rv = lmdb_synced_open(path, &synced, &note, &damaged);
    if (rv == 0 || rv == TSR_ENOENT) {
        rv = lmdb_note_of(fd, info.me_last_txnid, &note);
        if (rv == 0) {
            rv = lmdb_synced_write(&synced, &note);
        }
        lmdb_synced_close(&synced);
    }
    return rv;
}

static int make_store(const char *path, uint64_t map_bytes, const struct lmdb_names *names,
                      enum kv_sync_mode mode)
{
    char name[LMDB_PATH_BYTES], whole[LMDB_PATH_BYTES];
    MDB_env *env = NULL;
    int rv = remove_all(path);
    if (rv == 0) {
        rv = lmdb_path(name, path, "data.new");
    }
    if (rv == 0) {
        rv = lmdb_path(whole, path, "data.mdb");
    }
    if (rv == 0) {
        rv =
            open_env(name, map_bytes, MDB_NOSUBDIR | (mode == KV_SYNC_NONE ? MDB_NOSYNC : 0), &env);
    }
    if (rv == 0) {
        rv = fill_new(env, names, mode);
    }
    if (rv == 0 && mode == KV_SYNC_LATE) {
        rv = note_new(path, env);
    }
    if (env != NULL) {
        mdb_env_close(env);
    }
    (void)remove_file(path, "data.new-lock");
    if (rv == 0 && rename(name, whole) != 0) {
        rv = err_from_errno(errno);
    }
    return rv == 0 && mode != KV_SYNC_NONE ? lmdb_sync_names(path) : rv;
}

/* --- the lock table --------------------------------------------------------------------------- */

/* LMDB keeps its readers in a mapped file, so even a read transaction writes to that file. While a
 * file system is frozen for a backup, such a write waits, and would stop every loop of the host.
 * Only this process opens the store, so the table can be in memory. LMDB takes no descriptor, but
 * it follows a symbolic link, which is needed only while it opens the store. */
static int open_with_lock_in_memory(const char *path, uint64_t map_bytes, unsigned flags,
                                    MDB_env **env_out)
{
    char data[LMDB_PATH_BYTES], lock[LMDB_PATH_BYTES], target[32];
    if (lmdb_path(data, path, "data.mdb") != 0 || lmdb_path(lock, path, "data.mdb-lock") != 0) {
        return TSR_EINVAL;
    }
    int fd = memfd_create("lmdb-lock", MFD_CLOEXEC);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    (void)snprintf(target, sizeof(target), "/proc/self/fd/%d", fd);
    (void)unlink(lock); /* of a start that was interrupted */
    int rv = symlink(target, lock) == 0 ? open_env(data, map_bytes, flags | MDB_NOSUBDIR, env_out)
                                        : err_from_errno(errno);
    (void)unlink(lock);
    close(fd);
    return rv;
}

/* LMDB writes to this file through a map. If the disk were full, that would cause a fault, which
 * looks like a damaged store. So the space is allocated first. */
static int allocate_lock(const char *path)
{
    char name[LMDB_PATH_BYTES];
    int rv = lmdb_path(name, path, "lock.mdb");
    if (rv != 0) {
        return rv;
    }
    int fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    struct stat st;
    bool used = fstat(fd, &st) == 0 && st.st_blocks > 0; /* then it was in use until now */
    rv = posix_fallocate(fd, 0, LOCK_BYTES);
    close(fd);
    return rv == 0 || used || rv == EOPNOTSUPP || rv == EINVAL ? 0 : err_from_errno(rv);
}

/* A disk without a free inode has no room for the link. The host must start anyway, so each store
 * keeps a lock file for that case. */
static int open_store(const char *path, uint64_t map_bytes, unsigned flags, MDB_env **env_out)
{
    int rv = allocate_lock(path);
    if (rv != 0) {
        return rv;
    }
    rv = open_with_lock_in_memory(path, map_bytes, flags, env_out);
    if (rv == 0 || rv == TSR_ENOMEM) {
        return rv;
    }
    const char *cause = err_text(rv);
    rv = open_env(path, map_bytes, flags, env_out);
    if (rv == 0) {
        log_warn("kv",
                 "the store in %s uses its lock file, so reading it may wait for the disk: %s",
                 path, cause);
    }
    return rv;
}

/* --- a store that may be new or damaged ------------------------------------------------------- */

/* An empty file counts as no store, because LMDB would fill it. */
static int has_store(const char *path, bool *out)
{
    char name[LMDB_PATH_BYTES];
    struct stat st;
    int rv = lmdb_path(name, path, "data.mdb");
    if (rv != 0) {
        return rv;
    }
    rv = stat(name, &st) == 0 ? 0 : err_from_errno(errno);
    *out = rv == 0 && st.st_size > 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

static int prepare(const char *path, enum kv_sync_mode mode, bool check,
                   struct lmdb_synced *synced_out)
{
    return mode == KV_SYNC_LATE ? lmdb_settle(path, check, synced_out)
                                : lmdb_check_file(path, check);
}

int lmdb_env_open(const char *path, uint64_t map_bytes, const struct lmdb_names *names,
                  enum kv_sync_mode mode, bool check, MDB_env **env_out,
                  struct lmdb_synced *synced_out)
{
    unsigned flags = MDB_NOTLS | (mode == KV_SYNC_EACH ? MDB_NOMETASYNC : MDB_NOSYNC);
    bool there;
    *synced_out = (struct lmdb_synced){.fd = -1};
    int rv = has_store(path, &there);
    if (rv != 0) {
        return rv;
    }
    rv = there ? prepare(path, mode, check, synced_out) : TSR_ENOENT;
    if (rv == TSR_ENOENT) {
        rv = make_store(path, map_bytes, names, mode);
        if (rv == 0) {
            rv = prepare(path, mode, false, synced_out);
        }
    }
    if (rv == 0) {
        rv = open_store(path, map_bytes, flags, env_out);
    }
    if (rv != 0) {
        lmdb_synced_close(synced_out);
    }
    return rv;
}

void lmdb_env_lengthen(MDB_env *env)
{
    MDB_envinfo info;
    MDB_stat st;
    mdb_filehandle_t fd;
    if (mdb_env_info(env, &info) == 0 && mdb_env_stat(env, &st) == 0 &&
        mdb_env_get_fd(env, &fd) == 0) {
        lmdb_lengthen(fd, info.me_last_pgno, st.ms_psize);
    }
}

/* --- what syncing behind the commits does with LMDB ------------------------------------------- */

/* Opens a reader at the newest commit. */
static int late_pin(void *env, void **reader_out, struct lmdb_note *note_out)
{
    MDB_txn *reader;
    mdb_filehandle_t fd;
    int rv = lmdb_code(mdb_env_get_fd(env, &fd));
    if (rv == 0) {
        rv = lmdb_code(mdb_txn_begin(env, NULL, MDB_RDONLY, &reader));
    }
    if (rv != 0) {
        return rv;
    }
    *reader_out = reader;
    return lmdb_note_of(fd, mdb_txn_id(reader), note_out);
}

static int late_sync(void *env)
{
    return lmdb_code(mdb_env_sync(env, 1));
}

static int late_commit(void *txn)
{
    return lmdb_code(mdb_txn_commit(txn));
}

/* If this fails, late_sync fails, too. */
static void late_write_out(void *env)
{
    mdb_filehandle_t fd;
    if (mdb_env_get_fd(env, &fd) == 0) {
        (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    }
}

static void late_abort(void *txn)
{
    mdb_txn_abort(txn);
}

const struct lmdb_late_ops lmdb_env_late_ops = {.pin = late_pin,
                                                .sync = late_sync,
                                                .commit = late_commit,
                                                .write_out = late_write_out,
                                                .abort = late_abort};
