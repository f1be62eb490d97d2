/* What one file store has set aside: its trash, its quarantine, and the files that it withholds.
 *
 *   trash/<id>.<c|m>.<due>.<bytes>   a discarded chunk or manifest; due is a wall-clock second
 *   quarantine/<id>.<n>              a copy that had wrong bytes
 *
 * An error is no evidence of damage, so a file that cannot be read stays in its place, where nobody
 * takes it for waste. It is only withheld, and that is noted in memory.
 *
 * The names are all the durable state, so each change is one rename or unlink, and a listing finds
 * everything again. The calls take a store from file_store_new. They block, unless they say that
 * they do not. Thread: any. */
#ifndef CHUNK_ASIDE_H
#define CHUNK_ASIDE_H

#include "chunk/shelf.h"

struct aside_dir {
    struct shelf shelf;
    /* with `moving` */
    uint64_t stamp[3]; /* of the directory, before the latest listing */
    bool settled;      /* two listings in a row had this stamp */
    size_t looks;      /* since the latest listing */
};

struct aside {
    pthread_mutex_t moving;   /* held while a directory and its shelf change */
    struct aside_dir dirs[2]; /* by shelf_type */
    struct shelf withheld;
    int64_t serial;       /* with `moving`: of the next file in the quarantine */
    atomic_llong reserve; /* the trash leaves this much free */
    _Atomic(chunk_store_need_cb) lacks;
    _Atomic(void *) lacks_arg;
};

void aside_init(struct aside *a);
void aside_free(struct aside *a);
/* Forgets what is withheld, and lists both directories. One that cannot be listed is tried again by
 * aside_upkeep. */
void aside_load(struct chunk_store *s);
/* Lists them again if they have changed, and purges the trash if the disk is about to be full. */
void aside_upkeep(struct chunk_store *s);

/* These do not block. */
struct shelf *aside_trash(struct chunk_store *s);
int64_t aside_trash_bytes(struct chunk_store *s);
/* The trash leaves @reserve bytes free, and what @lacks says that this host lacks goes last. */
void aside_serve(struct chunk_store *s, int64_t reserve, chunk_store_need_cb lacks, void *arg);
bool aside_withholds_any(struct chunk_store *s);
bool aside_may_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
bool aside_withholds(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
/* The file under the final name is good, or gone. */
void aside_clear(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);

int aside_quarantine(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
/* Moves a withheld file to the quarantine, because another disk has got a good copy. */
void aside_give_up(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id);
int aside_find(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
               chunk_store_need_cb need, void *arg, struct chunk_place *out);
/* Moves a file of the trash of @s into that of @to, if it fits there without a purge. Else
 * TSR_ENOSPC. A file with wrong bytes is deleted. */
int aside_hand_over(struct chunk_store *s, const struct shelf_item *item, struct chunk_store *to);
int aside_discard(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                  int64_t due_s);
/* Deletes the files of an entry that are due at @now_s, and adds their number to *purged. */
int aside_purge(struct chunk_store *s, const struct chunk_trash_entry *entry, int64_t now_s,
                size_t *purged);
/* Deletes about @bytes from the trashes of stores that share a file system, in the order of
 * shelf_goes_before. Returns whether anything went. */
bool aside_evict(struct chunk_store *const *stores, size_t count, int64_t bytes);
bool aside_is_on(struct chunk_store *s, uint64_t device);
/* Evicts until a file of @bytes fits beside the reserve. */
void aside_make_room(struct chunk_store *const *stores, size_t count, int64_t bytes);

#endif
