/* The trash and the quarantine of one file store, and the files that it withholds.
 *
 *   trash/<id>.<c|m>.<due>.<bytes>   a discarded chunk or manifest; due is a wall-clock second
 *   quarantine/<id>.<n>              a copy that had wrong bytes
 *
 * A packed file keeps its suffix behind the <id>.
 *
 * An error is no evidence of damage, so a file that cannot be read stays in its place, where nobody
 * takes it for waste. It is only withheld, and that is noted in memory.
 *
 * The names are all the durable state, so each change is one rename or unlink, and a listing finds
 * everything again. The calls take a store from file_store_new. They block, unless they say that
 * they do not. Thread: any. */
#ifndef CHUNK_TRASH_STORE_H
#define CHUNK_TRASH_STORE_H

#include "chunk/file_list.h"

struct trash_store_dir {
    struct file_list files;
    /* with `moving` */
    uint64_t stamp[3]; /* of the directory, before the latest listing */
    bool settled;      /* two listings in a row had this stamp */
    size_t looks;      /* since the latest listing */
};

struct trash_store {
    pthread_mutex_t moving;         /* held while a directory and its list change */
    struct trash_store_dir dirs[2]; /* by file_list_type */
    struct file_list withheld;
    int64_t serial;       /* with `moving`: of the next file in the quarantine */
    atomic_llong reserve; /* the trash leaves this much free */
    atomic_llong leaving; /* the bytes of the file that is being deleted */
    _Atomic(chunk_store_need_cb) lacks;
    _Atomic(void *) lacks_arg;
};

void trash_store_init(struct trash_store *t);
void trash_store_free(struct trash_store *t);
/* Forgets what is withheld, and lists both directories. One that cannot be listed is tried again by
 * trash_store_upkeep. */
void trash_store_load(struct chunk_store *s);
/* Lists them again if they have changed, and purges the trash if the disk is about to be full. */
void trash_store_upkeep(struct chunk_store *s);

/* These do not block. */
struct file_list *trash_store_files(struct chunk_store *s);
int64_t trash_store_bytes(struct chunk_store *s);
/* The trash leaves @reserve bytes free, and what @lacks says that this host lacks goes last. */
void trash_store_serve(struct chunk_store *s, int64_t reserve, chunk_store_need_cb lacks,
                       void *arg);
bool trash_store_withholds_any(struct chunk_store *s);
bool trash_store_may_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
bool trash_store_withholds(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
/* The file under the final name is good, or gone. */
void trash_store_clear(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);

int trash_store_quarantine(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
/* Moves a withheld file to the quarantine, because another disk has got a good copy. */
void trash_store_give_up(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
/* These two concern the damaged files in the quarantine. The first one does not block. */
struct file_list *trash_store_damaged_files(struct chunk_store *s);
/* Deletes those of @id, and returns the bytes that they took. */
int64_t trash_store_delete_damaged(struct chunk_store *s, const struct chunk_id *id);
int trash_store_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                     chunk_store_need_cb need, void *arg, struct chunk_place *out);
/* Moves a file of the trash of @s into that of @to, if it fits there without a purge. Else
 * TSR_ENOSPC. A file with wrong bytes is deleted. */
int trash_store_hand_over(struct chunk_store *s, const struct file_list_item *item,
                          struct chunk_store *to);
int trash_store_discard(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                        int64_t due_s);
/* Reads and decodes a manifest of the trash. */
int trash_store_read_manifest(struct chunk_store *s, const struct file_list_item *item,
                              struct manifest *out);
/* Gives a file of the trash an earlier second from which it is due. One that is gone is no error.
 */
int trash_store_advance(struct chunk_store *s, const struct file_list_item *item, int64_t due_s);
int trash_store_sync(struct chunk_store *s);
/* Deletes the files of an entry that are due at @time, and adds their number to *purged. */
int trash_store_purge(struct chunk_store *s, const struct chunk_trash_entry *entry,
                      struct trash_time time, size_t *purged);
/* Deletes about @bytes from the trashes of stores that share a file system, in the order of
 * file_list_goes_before. Returns whether anything went. */
bool trash_store_evict(struct chunk_store *const *stores, size_t count, int64_t bytes);
bool trash_store_is_on(struct chunk_store *s, uint64_t device);
/* Evicts until a file of @bytes fits beside the reserve. */
void trash_store_make_room(struct chunk_store *const *stores, size_t count, int64_t bytes);

#endif
