/* The outside world, part 3: an ordered key-value store with one writer and many readers.
 *
 * On a host this is LMDB. The simulator has an ordered store in memory, which can lose whole
 * unsynced transactions at a power cut and can fail any call. One test suite covers both. Keys have
 * 1 to 511 bytes. Returned keys and values are valid until the transaction ends or, in a write
 * transaction, until its next write. Errors: TSR_ENOENT (no such key), TSR_ENOSPC (the map or the
 * disk is full), TSR_EIO, TSR_ENOMEM, TSR_ECORRUPT.
 *
 * Thread: a write transaction stays on one thread, and there is one at a time. Read transactions
 * may run on any thread (MDB_NOTLS), each with one owner. Keep them short, because they pin
 * pages. */
#ifndef TESSERA_SYS_KV_H
#define TESSERA_SYS_KV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv;
struct kv_txn;
struct kv_cursor;

enum { KV_KEY_MAX = 511, KV_DBS_MAX = 64 };

struct kv_val {
    const void *data;
    size_t size;
};

enum kv_seek { KV_FIRST, KV_LAST, KV_GE /* first key >= given */, KV_NEXT, KV_PREV };

struct kv_stat {
    uint64_t map_bytes, used_bytes;
};

struct kv_ops {
    int (*begin)(struct kv *kv, bool write, struct kv_txn **txn_out);
    int (*commit)(struct kv *kv, struct kv_txn *txn);
    void (*abort)(struct kv *kv, struct kv_txn *txn);
    int (*get)(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key,
               struct kv_val *val);
    int (*put)(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key,
               struct kv_val val);
    int (*append)(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key,
                  struct kv_val val);
    int (*del)(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key);
    int (*drop)(struct kv *kv, struct kv_txn *txn, unsigned db); /* deletes every key */
    int (*cursor_open)(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_cursor **out);
    int (*cursor_move)(struct kv *kv, struct kv_cursor *c, enum kv_seek how, struct kv_val *key,
                       struct kv_val *val);
    void (*cursor_close)(struct kv *kv, struct kv_cursor *c);
    int (*count)(struct kv *kv, struct kv_txn *txn, unsigned db, uint64_t *out);
    int (*sync)(struct kv *kv);
    int (*stat)(struct kv *kv, struct kv_stat *out);
    void (*close)(struct kv *kv);
};
struct kv {
    const struct kv_ops *ops;
};

int kv_begin(struct kv *kv, bool write, struct kv_txn **txn_out);
/* The transaction is gone afterwards, whatever the result. After a failed write (other than
 * TSR_ENOENT and TSR_EINVAL) the commit changes nothing and returns the error of that write. */
int kv_commit(struct kv *kv, struct kv_txn *txn);
void kv_abort(struct kv *kv, struct kv_txn *txn); /* NULL is fine */
int kv_get(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key, struct kv_val *val);
int kv_put(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key, struct kv_val val);
/* Like kv_put, for many keys in ascending order. They are packed densely, and existing pages are
 * not written again. TSR_EINVAL: @key is not greater than all others in the database. */
int kv_append(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key, struct kv_val val);
int kv_del(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key); /* TSR_ENOENT */
int kv_drop(struct kv *kv, struct kv_txn *txn, unsigned db);
/* Close cursors before their transaction ends. In a write transaction they survive changes: KV_NEXT
 * goes to the first key after the one at which the cursor was, and KV_PREV to the last one before
 * it. */
int kv_cursor_open(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_cursor **out);
/* KV_GE reads *key. All moves set *key and *val, or return TSR_ENOENT at the end and leave the
 * cursor where it is. A new cursor begins at the first (KV_NEXT) or last key. */
int kv_cursor_move(struct kv *kv, struct kv_cursor *c, enum kv_seek how, struct kv_val *key,
                   struct kv_val *val);
void kv_cursor_close(struct kv *kv, struct kv_cursor *c);
int kv_count(struct kv *kv, struct kv_txn *txn, unsigned db, uint64_t *out);
/* Makes everything that was committed durable. Blocking. */
int kv_sync(struct kv *kv);
int kv_stat(struct kv *kv, struct kv_stat *out);
void kv_close(struct kv *kv);

static inline struct kv_val kv_val_of(const void *data, size_t size)
{
    return (struct kv_val){data, size};
}

/* When a commit of an LMDB store reaches the disk. In all three modes a power cut may lose the
 * newest transactions, but none from before a kv_sync. With NONE it may also leave an inconsistent
 * store. */
enum kv_sync_mode {
    KV_SYNC_EACH, /* before the commit returns (MDB_NOMETASYNC) */
    KV_SYNC_NONE, /* when the system likes; for tests */
    /* After the commits, on a thread of its own, several times a second. A store that was not
     * closed opens where it was last synced. Use it for a store whose newest changes are also in a
     * log. */
    KV_SYNC_LATE,
};
/* Opens an LMDB environment in directory @path, which is created if absent, with databases @names
 * (index = db number). Opening clears stale readers. @map_bytes 0: as large as before. TSR_ECORRUPT
 * is never a guess: a store that only looks damaged is checked, and opened with a warning if it is
 * not. */
int kv_lmdb_open(const char *path, uint64_t map_bytes, const char *const *names, unsigned count,
                 enum kv_sync_mode mode, struct kv **kv_out);
/* The same, as large as before, after it has read and checked the whole store page by page. */
int kv_lmdb_open_checked(const char *path, const char *const *names, unsigned count,
                         enum kv_sync_mode mode, struct kv **kv_out);
/* From now on a write transaction only begins if @bytes are free on the disk; otherwise
 * TSR_ENOSPC. */
void kv_lmdb_reserve(struct kv *kv, uint64_t bytes);
/* Called, on any thread, when LMDB meets an impossible page. @fn does not return. Without it, or if
 * it returns, the process ends with 65. */
void kv_on_damage(void (*fn)(const char *reason));

#endif
