/* A sorted list, in memory, of the files in a trash or a quarantine, and the names of these files.
 * It only says where to look: no file counts before it was hashed. Thread: any; no call waits for
 * a disk. */
#ifndef CHUNK_SHELF_H
#define CHUNK_SHELF_H

#include <pthread.h>
#include <stdatomic.h>

#include "tessera/base/buf.h"
#include "tessera/chunk/trash.h"

enum { SHELF_ROWS = 256, SHELF_NAME = 128 };
enum shelf_type { SHELF_TRASH, SHELF_QUARANTINE, SHELF_WITHHELD /* these keep their names */ };

/* An object may have several. Names in the quarantine have no kind and no size. */
struct shelf_item {
    struct chunk_id id;
    enum chunk_kind kind;
    bool needed;    /* by another host */
    int64_t number; /* in the trash, the second from which it is due; else a serial number */
    int64_t bytes;  /* that it takes on the disk */
};

struct shelf_row {
    struct shelf_item *items;
    size_t count, capacity;
    size_t first; /* 1 + the index of the item that goes first; 0: unknown */
};

struct shelf {
    pthread_mutex_t lock;
    struct shelf_row rows[SHELF_ROWS]; /* by the first byte of the id */
    atomic_llong bytes;
    atomic_size_t count;
};

void shelf_name(enum shelf_type type, const struct shelf_item *item, char out[SHELF_NAME]);
/* False: shelf_name makes no such name. */
bool shelf_parse(enum shelf_type type, const char *name, struct shelf_item *out);

void shelf_init(struct shelf *s);
void shelf_free(struct shelf *s);
/* Without memory the item is left out, and the next listing of its directory finds it. */
void shelf_add(struct shelf *s, const struct shelf_item *item);
void shelf_remove(struct shelf *s, const struct shelf_item *item);
/* Replaces all items with those in @items, which it sorts. Those that stay keep their marks.
 * False: some were left out for lack of memory. */
bool shelf_replace(struct shelf *s, struct buf *items);
/* Finds the next item of the object that @at names. Begin with a number of -1. */
bool shelf_next(struct shelf *s, struct shelf_item *at);
void shelf_mark(struct shelf *s, const struct chunk_trash_entry *entry, bool needed);
/* When room is needed, what nobody needs goes first, and of that what is due soonest. */
bool shelf_goes_before(const struct shelf_item *a, const struct shelf_item *b);
bool shelf_first(struct shelf *s, struct shelf_item *out);
int shelf_entry_order(const struct chunk_trash_entry *a, const struct chunk_trash_entry *b);
/* Appends up to @max entries that follow @after and are due at @now_s, each once. */
void shelf_due(struct shelf *s, const struct chunk_trash_entry *after, int64_t now_s, size_t max,
               struct buf *out);

#endif
