/* The store on a host: LMDB.
 *
 * There is one environment, and named databases are opened once. Transactions correspond to LMDB's.
 * A commit is synced without its meta page (MDB_NOMETASYNC), so a power cut may lose the newest
 * transactions but never mixes them. kv_sync makes everything durable.
 *
 * KV_SYNC_LATE: a commit writes its pages and its meta page and returns. A thread syncs several
 * commits at a time and notes which state is complete (lmdb_late.h). A store always opens in that
 * state (lmdb_back.h).
 *
 * After a failed write LMDB marks the transaction as bad. We remember the first error and return it
 * at the commit. Read-only cursors must be closed before their transaction ends, and an assert
 * counts the open ones. Cursors in a write transaction remember their key and seek it again after a
 * write, because LMDB moves cursors in subtle ways when keys are deleted. Read cursors use LMDB's
 * own position. */
#include <errno.h>
#include <lmdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "sys/store/lmdb_env.h"
#include "sys/store/lmdb_late.h"
#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/log.h"
#include "tessera/sys/kv.h"

enum { PAGE_BYTES = 4096, COMMIT_ROOM = 1 << 20 /* pages of the trees above the changes */ };

struct lmdb_kv {
    struct kv base;
    MDB_env *env;
    uint64_t reserve; /* no write begins with less free space on the disk */
    unsigned count;
    MDB_dbi dbis[KV_DBS_MAX];

    bool synced_late;
    struct lmdb_late late;
    char *path;
};

struct kv_txn {
    MDB_txn *txn;
    bool write;
    int failed;       /* the error of the first failed write */
    uint64_t changes; /* number of writes so far */
    uint64_t bytes;   /* how much they change, roughly */
    unsigned cursors;
};

struct kv_cursor {
    struct kv_txn *txn;
    MDB_cursor *cursor;
    bool placed;
    uint64_t changes; /* the transaction's count when the position was taken */
    size_t key_size;  /* the key at the cursor's position */
    unsigned char key[KV_KEY_MAX];
};

static struct lmdb_kv *self(struct kv *kv)
{
    return container_of(kv, struct lmdb_kv, base);
}

static MDB_val val_in(struct kv_val v)
{
    /* LMDB copies zero bytes from a NULL value, so give it a valid pointer. */
    return (MDB_val){.mv_size = v.size, .mv_data = v.data == NULL ? (void *)"" : (void *)v.data};
}

static struct kv_val val_out(MDB_val v)
{
    return (struct kv_val){v.mv_data, v.mv_size};
}

/* --- transactions --------------------------------------------------------------------------- */

/* LMDB reports EIO both when a full disk cuts a write short and when a disk fails. So we check the
 * free space before a transaction begins, before it is written, and again after an EIO, because
 * others write to the disk, too. */
static bool has_free(struct lmdb_kv *s, uint64_t bytes)
{
    struct statvfs st;
    mdb_filehandle_t fd;
    return bytes == 0 || mdb_env_get_fd(s->env, &fd) != 0 || fstatvfs(fd, &st) != 0 ||
           (uint64_t)st.f_bavail * st.f_frsize >= bytes;
}

void kv_lmdb_reserve(struct kv *kv, uint64_t bytes)
{
    self(kv)->reserve = bytes;
}

static int op_begin(struct kv *kv, bool write, struct kv_txn **txn_out)
{
    if (write && !has_free(self(kv), self(kv)->reserve)) {
        return TSR_ENOSPC;
    }
    struct kv_txn *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return TSR_ENOMEM;
    }
    int rv = mdb_txn_begin(self(kv)->env, NULL, write ? 0 : MDB_RDONLY, &t->txn);
    if (rv != 0) {
        free(t);
        return lmdb_code(rv);
    }
    if (write && !self(kv)->synced_late) { /* otherwise "synced" has the length */
        lmdb_env_lengthen(self(kv)->env);
    }
    t->write = write;
    *txn_out = t;
    return 0;
}

static void op_abort(struct kv *kv, struct kv_txn *t)
{
    (void)kv;
    tsr_assert(t->cursors == 0);
    mdb_txn_abort(t->txn);
    free(t);
}

static int op_commit(struct kv *kv, struct kv_txn *t)
{
    struct lmdb_kv *s = self(kv);
    if (t->failed != 0) {
        int rv = t->failed;
        op_abort(kv, t);
        return rv;
    }
    tsr_assert(t->cursors == 0);
    uint64_t bytes = t->write && s->reserve > 0 ? t->bytes + COMMIT_ROOM : 0;
    if (!has_free(s, bytes)) {
        op_abort(kv, t);
        return TSR_ENOSPC;
    }
    int rv = s->synced_late && t->write ? lmdb_late_commit(&s->late, t->txn, t->bytes)
                                        : lmdb_code(mdb_txn_commit(t->txn));
    free(t);
    if (rv == TSR_EIO && !has_free(s, bytes > 0 ? bytes : COMMIT_ROOM)) {
        return TSR_ENOSPC; /* LMDB reports a short write as an I/O error */
    }
    return rv;
}

static int op_get(struct kv *kv, struct kv_txn *t, unsigned db, struct kv_val key,
                  struct kv_val *val)
{
    if (db >= self(kv)->count) {
        return TSR_EINVAL;
    }
    MDB_val k = val_in(key), v;
    int rv = mdb_get(t->txn, self(kv)->dbis[db], &k, &v);
    if (rv == 0) {
        *val = val_out(v);
    }
    return lmdb_code(rv);
}

/* Counts a write of @size bytes, and keeps its error for the commit. */
static int wrote(struct kv_txn *t, size_t size, int rv)
{
    rv = lmdb_code(rv);
    t->changes++;
    t->bytes += PAGE_BYTES + size;
    if (rv != 0 && rv != TSR_ENOENT && rv != TSR_EINVAL && t->failed == 0) {
        t->failed = rv;
    }
    return rv;
}

/* Whether a write may go ahead. */
static int may_write(struct kv *kv, struct kv_txn *t, unsigned db)
{
    if (t->failed != 0) {
        return t->failed;
    }
    return !t->write || db >= self(kv)->count ? TSR_EINVAL : 0;
}

static int op_put(struct kv *kv, struct kv_txn *t, unsigned db, struct kv_val key,
                  struct kv_val val)
{
    int rv = may_write(kv, t, db);
    if (rv != 0) {
        return rv;
    }
    MDB_val k = val_in(key), v = val_in(val);
    return wrote(t, val.size, mdb_put(t->txn, self(kv)->dbis[db], &k, &v, 0));
}

static int op_append(struct kv *kv, struct kv_txn *t, unsigned db, struct kv_val key,
                     struct kv_val val)
{
    int rv = may_write(kv, t, db);
    if (rv != 0) {
        return rv;
    }
    MDB_val k = val_in(key), v = val_in(val);
    rv = mdb_put(t->txn, self(kv)->dbis[db], &k, &v, MDB_APPEND);
    if (rv == MDB_KEYEXIST) {
        return TSR_EINVAL;
    }
    rv = wrote(t, val.size, rv);
    t->bytes -= PAGE_BYTES - key.size; /* it shares its page with its neighbours */
    return rv;
}

static int op_del(struct kv *kv, struct kv_txn *t, unsigned db, struct kv_val key)
{
    int rv = may_write(kv, t, db);
    if (rv != 0) {
        return rv;
    }
    MDB_val k = val_in(key);
    return wrote(t, 0, mdb_del(t->txn, self(kv)->dbis[db], &k, NULL));
}

static int op_drop(struct kv *kv, struct kv_txn *t, unsigned db)
{
    int rv = may_write(kv, t, db);
    if (rv != 0) {
        return rv;
    }
    return wrote(t, 0, mdb_drop(t->txn, self(kv)->dbis[db], 0));
}

static int op_count(struct kv *kv, struct kv_txn *t, unsigned db, uint64_t *out)
{
    MDB_stat st;
    if (db >= self(kv)->count) {
        return TSR_EINVAL;
    }
    int rv = mdb_stat(t->txn, self(kv)->dbis[db], &st);
    if (rv == 0) {
        *out = st.ms_entries;
    }
    return lmdb_code(rv);
}

/* --- cursors -------------------------------------------------------------------------------- */

static int op_cursor_open(struct kv *kv, struct kv_txn *t, unsigned db, struct kv_cursor **out)
{
    if (db >= self(kv)->count) {
        return TSR_EINVAL;
    }
    struct kv_cursor *c = malloc(sizeof(*c));
    if (c == NULL) {
        return TSR_ENOMEM;
    }
    int rv = mdb_cursor_open(t->txn, self(kv)->dbis[db], &c->cursor);
    if (rv != 0) {
        free(c);
        return lmdb_code(rv);
    }
    c->txn = t;
    c->placed = false;
    t->cursors++;
    *out = c;
    return 0;
}

static void op_cursor_close(struct kv *kv, struct kv_cursor *c)
{
    (void)kv;
    mdb_cursor_close(c->cursor);
    c->txn->cursors--;
    free(c);
}

/* Moves from the remembered key to the next or previous one after the tree has changed. */
static int step_again(struct kv_cursor *c, enum kv_seek how, MDB_val *k, MDB_val *v)
{
    MDB_val want = {.mv_size = c->key_size, .mv_data = c->key};
    *k = want;
    int rv = mdb_cursor_get(c->cursor, k, v, MDB_SET_RANGE);
    if (how == KV_PREV) { /* the key before the first one that is >= ours */
        return mdb_cursor_get(c->cursor, k, v, rv == MDB_NOTFOUND ? MDB_LAST : MDB_PREV);
    }
    bool same = rv == 0 && k->mv_size == want.mv_size &&
                memcmp(k->mv_data, want.mv_data, want.mv_size) == 0;
    return same ? mdb_cursor_get(c->cursor, k, v, MDB_NEXT) : rv;
}

static int op_cursor_move(struct kv *kv, struct kv_cursor *c, enum kv_seek how, struct kv_val *key,
                          struct kv_val *val)
{
    static const MDB_cursor_op ops[] = {
        [KV_FIRST] = MDB_FIRST, [KV_LAST] = MDB_LAST, [KV_GE] = MDB_SET_RANGE,
        [KV_NEXT] = MDB_NEXT,   [KV_PREV] = MDB_PREV,
    };
    (void)kv;
    MDB_val k = {0}, v = {0};
    int rv;
    bool step = how == KV_NEXT || how == KV_PREV;
    if (step && !c->placed) {
        rv = mdb_cursor_get(c->cursor, &k, &v, how == KV_NEXT ? MDB_FIRST : MDB_LAST);
    } else if (step && c->changes != c->txn->changes) {
        rv = step_again(c, how, &k, &v);
    } else {
        if (how == KV_GE) {
            k = val_in(*key);
        }
        rv = mdb_cursor_get(c->cursor, &k, &v, ops[how]);
    }
    c->changes = c->txn->changes;
    if (rv != 0) {
        c->changes--; /* LMDB's position is undefined now, so the next step seeks our key again */
        return lmdb_code(rv);
    }
    c->placed = true;
    tsr_assert(k.mv_size <= sizeof(c->key));
    memcpy(c->key, k.mv_data, k.mv_size);
    c->key_size = k.mv_size;
    *key = val_out(k);
    *val = val_out(v);
    return 0;
}

/* --- the whole store ------------------------------------------------------------------------ */

static int op_sync(struct kv *kv)
{
    return self(kv)->synced_late ? lmdb_late_sync(&self(kv)->late)
                                 : lmdb_code(mdb_env_sync(self(kv)->env, 1));
}

/* Pages on LMDB's free list: each of its records starts with the number of pages in it. */
static int count_free(MDB_txn *txn, uint64_t *pages_out)
{
    MDB_cursor *c;
    MDB_val k, v;
    *pages_out = 0;
    int rv = mdb_cursor_open(txn, 0, &c);
    if (rv != 0) {
        return rv;
    }
    while ((rv = mdb_cursor_get(c, &k, &v, MDB_NEXT)) == 0) {
        size_t pages = 0;
        memcpy(&pages, v.mv_data, v.mv_size < sizeof(pages) ? v.mv_size : sizeof(pages));
        *pages_out += pages;
    }
    mdb_cursor_close(c);
    return rv == MDB_NOTFOUND ? 0 : rv;
}

static int op_stat(struct kv *kv, struct kv_stat *out)
{
    MDB_envinfo info;
    MDB_stat st;
    MDB_txn *txn;
    uint64_t free_pages;
    int rv = mdb_txn_begin(self(kv)->env, NULL, MDB_RDONLY, &txn);
    if (rv != 0) {
        return lmdb_code(rv);
    }
    rv = count_free(txn, &free_pages);
    mdb_txn_abort(txn);
    if (rv == 0) {
        rv = mdb_env_info(self(kv)->env, &info);
    }
    if (rv == 0) {
        rv = mdb_env_stat(self(kv)->env, &st);
    }
    if (rv != 0) {
        return lmdb_code(rv);
    }
    uint64_t pages = info.me_last_pgno + 1;
    out->map_bytes = info.me_mapsize;
    out->used_bytes = (pages > free_pages ? pages - free_pages : 0) * st.ms_psize;
    return 0;
}

static void op_close(struct kv *kv)
{
    struct lmdb_kv *s = self(kv);
    if (s->synced_late && lmdb_late_stop(&s->late) != 0) {
        log_warn("kv", "the last changes to the store in %s are not on the disk", s->path);
    }
    if (s->env != NULL) {
        lmdb_env_lengthen(s->env);
        mdb_env_close(s->env);
    }
    free(s->path);
    free(s);
}

static const struct kv_ops lmdb_ops = {
    .begin = op_begin,
    .commit = op_commit,
    .abort = op_abort,
    .get = op_get,
    .put = op_put,
    .append = op_append,
    .del = op_del,
    .drop = op_drop,
    .cursor_open = op_cursor_open,
    .cursor_move = op_cursor_move,
    .cursor_close = op_cursor_close,
    .count = op_count,
    .sync = op_sync,
    .stat = op_stat,
    .close = op_close,
};

static int open_dbs(struct lmdb_kv *s, const struct lmdb_names *names)
{
    struct kv_txn *txn = NULL;
    int rv = op_begin(&s->base, true, &txn);
    if (rv != 0) {
        return rv;
    }
    tsr_assert(txn != NULL);
    rv = lmdb_env_dbs(txn->txn, names, s->dbis);
    if (rv != 0) {
        op_abort(&s->base, txn);
        return rv;
    }
    return op_commit(&s->base, txn);
}

static struct lmdb_kv *new_store(const char *path, unsigned count)
{
    struct lmdb_kv *s = calloc(1, sizeof(*s));
    char *copy = strdup(path);
    if (s == NULL || copy == NULL) {
        free(s);
        free(copy);
        return NULL;
    }
    s->base.ops = &lmdb_ops;
    s->count = count;
    s->path = copy;
    return s;
}

static int open_store(struct lmdb_kv *s, uint64_t map_bytes, const struct lmdb_names *names,
                      enum kv_sync_mode mode, bool check)
{
    struct lmdb_synced synced;
    int rv = lmdb_env_open(s->path, map_bytes, names, mode, check, &s->env, &synced);
    if (rv == 0 && mode == KV_SYNC_LATE) {
        rv = lmdb_late_start(&s->late, &lmdb_env_late_ops, s->env, &synced);
        s->synced_late = rv == 0;
    }
    return rv == 0 ? open_dbs(s, names) : rv;
}

static int open_path(const char *path, uint64_t map_bytes, const struct lmdb_names *names,
                     enum kv_sync_mode mode, bool check, struct kv **kv_out)
{
    if (names->count == 0 || names->count > KV_DBS_MAX) {
        return TSR_EINVAL;
    }
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return err_from_errno(errno);
    }
    struct lmdb_kv *s = new_store(path, names->count);
    if (s == NULL) {
        return TSR_ENOMEM;
    }
    int rv = open_store(s, map_bytes, names, mode, check);
    if (rv != 0) {
        op_close(&s->base);
        return rv;
    }
    *kv_out = &s->base;
    return 0;
}

int kv_lmdb_open(const char *path, uint64_t map_bytes, const char *const *names, unsigned count,
                 enum kv_sync_mode mode, struct kv **kv_out)
{
    const struct lmdb_names dbs = {.names = names, .count = count};
    return open_path(path, map_bytes, &dbs, mode, false, kv_out);
}

int kv_lmdb_open_checked(const char *path, const char *const *names, unsigned count,
                         enum kv_sync_mode mode, struct kv **kv_out)
{
    const struct lmdb_names dbs = {.names = names, .count = count};
    return open_path(path, 0, &dbs, mode, true, kv_out);
}
