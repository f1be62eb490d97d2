/* The steps of file_store_open one by one, for a disk that may be away or read-only. They block. */
#ifndef CHUNK_FILE_STORE_H
#define CHUNK_FILE_STORE_H

#include "chunk/chunk_file.h"
#include "chunk/name_set.h"
#include "tessera/base/buf.h"
#include "tessera/chunk/store.h"

enum { PATH_MAX_BYTES = 1024, IDENTITY_MAX = 512, OBJECT_MAX = 16 * 1024 * 1024 + 64 };
enum { READ_ATTEMPTS = 3 }; /* one failed read is no evidence against a file */

/* Does not touch the disk. NULL: out of memory. */
struct chunk_store *file_store_new(struct fs *fs, const char *dir, const uint8_t uuid[16]);
/* The calls `put` and `put_packed`. */
int file_store_put(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                   struct chunk_file file);
/* Whether the identity had the mark of packed files when it was last read. This does not block. */
bool file_store_is_marked(struct chunk_store *s);
/* Puts go through the page cache from now on, and are not synced. */
void file_store_never_sync(struct chunk_store *s);
/* Writes the identity, and makes the name of the directory durable. */
int file_store_write_identity(struct chunk_store *s, const char *cluster_id, uint64_t host_id);
/* Makes the directories, empties tmp/, and forgets which names were synced. */
int file_store_prepare(struct chunk_store *s);
/* Makes directories again that somebody has deleted. True: objects may have gone with them. */
bool file_store_tend(struct chunk_store *s);
/* Sets @out to the names of the objects whose first byte is @dir. */
int file_store_names(struct chunk_store *s, enum chunk_kind kind, unsigned dir,
                     struct name_set *out);
/* Appends bytes that differ for another disk, for a copy, and after any object has come or gone. */
int file_store_describe(struct chunk_store *s, struct buf *out);
/* How many bytes of image data a file system has room for, with @trash_bytes in the trash. */
int64_t file_store_available(const struct fs_space *space, int64_t trash_bytes);
/* Writes, syncs and removes a small file. */
int file_store_probe(struct chunk_store *s);
/* The same if the disk is ours. After a failure, `stats` says that the disk takes no writes. */
void file_store_test_writes(struct chunk_store *s);
/* Removes the directories and the identity of a store without objects. Bad copies and trash prevent
 * that. */
int file_store_erase(struct chunk_store *s);
/* The call `get` of any store, made of `open` and `read`. */
long chunk_store_get(struct chunk_store *s, enum chunk_kind kind, const struct chunk_id *id,
                     void *data, size_t capacity);
/* The mark of packed files stays, whoever the new owner is. */
int chunk_owner_write(struct fs *fs, const char *dir, const char *cluster_id, uint64_t host_id,
                      const uint8_t store[16]);
int chunk_owner_mark_packed(struct fs *fs, const char *dir);

#endif
