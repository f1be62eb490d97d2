/* A sorted list, in memory, of the files in a trash or a quarantine, and the names of these files.
 * It only says where to look: no file counts before it was hashed. Thread: any; no call waits for
 * a disk. */
#ifndef CHUNK_FILE_LIST_H
#define CHUNK_FILE_LIST_H

#include <pthread.h>
#include <stdatomic.h>

#include "tessera/base/buf.h"
#include "tessera/chunk/trash.h"

enum { FILE_LIST_ROWS = 256, FILE_LIST_NAME = 128 };
enum file_list_type {
    FILE_LIST_TRASH,
    FILE_LIST_QUARANTINE,
    FILE_LIST_WITHHELD /* these keep their names */
};

/* An object may have several. Names in the quarantine have no kind and no size. */
struct file_list_item {
    struct chunk_id id;
    enum chunk_kind kind;
    bool packed;    /* chunk_file.h; a withheld file may be of either kind, whatever this says */
    bool needed;    /* by another host */
    int64_t number; /* in the trash, the second from which it is due; else a serial number */
    int64_t bytes;  /* that it takes on the disk */
};

struct file_list_row {
    struct file_list_item *items;
    size_t count, capacity;
    size_t first; /* 1 + the index of the item that goes first; 0: unknown */
};

struct file_list {
    pthread_mutex_t lock;
    struct file_list_row rows[FILE_LIST_ROWS]; /* by the first byte of the id */
    atomic_llong bytes;
    atomic_size_t count;
};

void file_list_name(enum file_list_type type, const struct file_list_item *item,
                    char out[FILE_LIST_NAME]);
/* False: file_list_name makes no such name. */
bool file_list_parse(enum file_list_type type, const char *name, struct file_list_item *out);

void file_list_init(struct file_list *s);
void file_list_free(struct file_list *s);
/* Without memory the item is left out, and the next listing of its directory finds it. */
void file_list_add(struct file_list *s, const struct file_list_item *item);
void file_list_remove(struct file_list *s, const struct file_list_item *item);
/* Replaces all items with those in @items, which it sorts. Those that stay keep their marks.
 * False: some were left out for lack of memory. */
bool file_list_replace(struct file_list *s, struct buf *items);
/* Finds the next item of the object that @at names. Begin with a number of -1. */
bool file_list_next(struct file_list *s, struct file_list_item *at);
void file_list_mark(struct file_list *s, const struct chunk_trash_entry *entry, bool needed);
/* When room is needed, what nobody needs goes first, and of that what is due soonest. */
bool file_list_goes_before(const struct file_list_item *a, const struct file_list_item *b);
bool file_list_first(struct file_list *s, struct file_list_item *out);
int file_list_entry_order(const struct chunk_trash_entry *a, const struct chunk_trash_entry *b);

/* An item of the trash is due if its second has come, or if only a wrong clock can have given it.
 */
struct trash_time {
    int64_t now_s, misdated_from_s;
};
static inline bool file_list_is_due(const struct file_list_item *item, struct trash_time time)
{
    return item->number <= time.now_s || item->number >= time.misdated_from_s;
}
/* Appends up to @max entries that follow @after and are due, each once. */
void file_list_due(struct file_list *s, const struct chunk_trash_entry *after,
                   struct trash_time time, size_t max, struct buf *out);
/* Whether an item that no other host needs is due at @now_s. */
bool file_list_has_unneeded(struct file_list *s, int64_t now_s);

#endif
