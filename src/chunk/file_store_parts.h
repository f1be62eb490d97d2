/* What the files of the file store share: file_store.c has the objects under their final names,
 * file_store_paths.c finds their files, trash_store.c has the trash and the quarantine, and
 * file_store_dirs.c the directories and the identity. */
#ifndef CHUNK_FILE_STORE_PARTS_H
#define CHUNK_FILE_STORE_PARTS_H

#include <stdatomic.h>

#include "chunk/trash_store.h"
#include "chunk/file_store.h"
#include "tessera/base/assert.h"

enum { DIRS = 256, TOP_DIRS = 5 };

struct dir_state {
    atomic_uint changed; /* names that were added or removed */
    atomic_uint synced;  /* of these, how many are certainly on disk */
    atomic_bool suspect;
};

struct file_store {
    struct chunk_store base;
    struct fs *fs;
    char dir[512];
    bool never_sync;
    atomic_ullong tmp_next;
    atomic_bool refused;            /* the last write failed, and not because there is no room */
    atomic_uint unchecked_puts;     /* since the free inodes were last found to suffice */
    struct dir_state dirs[2][DIRS]; /* by kind */
    atomic_ullong layout;           /* a sum over the stamps of chunks/ and manifests/ */
    pthread_mutex_t marking;
    atomic_bool marked, mark_synced; /* the identity's mark of packed files */
    struct trash_store trash;
};

static inline struct file_store *of(struct chunk_store *s)
{
    return container_of(s, struct file_store, base);
}

static inline struct dir_state *dir_of(struct file_store *fs, enum chunk_kind kind,
                                       const struct chunk_id *id)
{
    return &fs->dirs[kind][id->bytes[0]];
}

void file_store_path(const struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                     bool packed, char *out);
/* Finds the object's file of either kind, also a withheld one. Fails as fs_stat does. */
int file_store_locate(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                      bool *packed_out, struct fs_stat *st_out);
/* Opens that file. */
int file_store_open_object(struct file_store *fs, enum chunk_kind kind, const struct chunk_id *id,
                           struct chunk_place *out);
/* Reads a whole file, which the caller frees at 0. TSR_ECORRUPT: it does not hold the object. */
int file_store_read_good(struct file_store *fs, const char *path, const struct chunk_id *id,
                         bool packed, char **data_out, size_t *size_out);
/* The chunk has a good file of the kind @packed. Deletes one of the other kind, if there is any. */
int file_store_drop_twin(struct file_store *fs, const struct chunk_id *id, bool packed);
/* Makes sure that the identity durably has the mark of packed files. */
int file_store_mark(struct file_store *fs);
/* Checks that the identity file is there and belongs to this store. 0, TSR_ENOENT, or the reason
 * why it cannot be read. */
int file_store_check(struct file_store *fs);
/* The result for a file that was not found: TSR_ENOENT while the disk is ours, else TSR_EIO. */
int file_store_absent(struct file_store *fs);
int file_store_open_path(struct file_store *fs, const char *path, bool packed,
                         struct chunk_place *out);
/* Writes a file in tmp/, syncs it, and renames it to @path. */
int file_store_write(struct file_store *fs, const char *path, struct chunk_file file);
/* Makes the names in one directory durable, if they have changed. */
int file_store_sync_dir(struct file_store *fs, enum chunk_kind kind, unsigned n);

extern const char *const file_store_dirs[TOP_DIRS]; /* the first two are those of the kinds */
void file_store_dir_path(const struct file_store *fs, enum chunk_kind kind, unsigned n, char *out);
int file_store_open_dir(struct file_store *fs, const char *cluster_id, uint64_t host_id,
                        struct err *err);
/* Makes the directories that are missing, if the disk is ours. */
int file_store_mend(struct file_store *fs);

#endif
