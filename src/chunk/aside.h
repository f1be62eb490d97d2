/* What one file store has set aside: its trash and its quarantine.
 *
 *   trash/<id>.<c|m>.<due>.<bytes>   a discarded chunk or manifest; due is a wall-clock second
 *   quarantine/<id>.<n>              a copy that had wrong bytes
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
    atomic_llong reserve;     /* the trash leaves this much free */
};

void aside_init(struct aside *a);
void aside_free(struct aside *a);
/* Lists both directories. One that cannot be listed is tried again by aside_upkeep. */
void aside_load(struct chunk_store *s);
/* Lists them again if they have changed, and purges the trash if the disk is about to be full. */
void aside_upkeep(struct chunk_store *s);

/* These do not block. */
struct shelf *aside_trash(struct chunk_store *s);
int64_t aside_trash_bytes(struct chunk_store *s);
void aside_set_reserve(struct chunk_store *s, int64_t bytes);

int aside_discard(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                  int64_t due_s);
/* Deletes the files of an entry that are due at @now_s, and adds their number to *purged. */
int aside_purge(struct chunk_store *s, const struct chunk_trash_entry *entry, int64_t now_s,
                size_t *purged);
/* Deletes about @bytes from the trashes of stores that share a file system, in the order of
 * shelf_goes_before. Returns whether anything went. */
bool aside_evict(struct chunk_store *const *stores, size_t count, int64_t bytes);
/* Does that until a file of @bytes fits beside the reserve. */
void aside_make_room(struct chunk_store *const *stores, size_t count, int64_t bytes);

#endif
