/* The chunks and manifests in a directory of backups. A file under its final name is complete and
 * never changes. Calls block and print nothing. Thread: any. */
#ifndef AGENTS_BACKUP_BACKUP_OBJECTS_H
#define AGENTS_BACKUP_BACKUP_OBJECTS_H

#include <stdatomic.h>

#include "agents/backup/backup_dir.h"
#include "tessera/base/buf.h"
#include "tessera/base/id_set.h"
#include "tessera/model/manifest.h"
#include "tessera/sys/fs.h"

enum backup_kind { BACKUP_CHUNK, BACKUP_MANIFEST };
enum { BACKUP_OBJECT_NAME = 96 };

/* Returns @out, the object's file relative to the directory. */
const char *backup_objects_name(enum backup_kind kind, const struct chunk_id *id,
                                char out[BACKUP_OBJECT_NAME]);

/* --- reading -------------------------------------------------------------------------------- */
/* TSR_ENOENT: the file is missing. TSR_ECORRUPT: it was read, and is wrong. Any other error proves
 * no damage. */

/* The caller releases @out with manifest_free. */
int backup_objects_read_manifest(const struct backup_dir *dir, const struct chunk_id *id,
                                 struct manifest *out, struct err *err);
/* Puts the manifest_chunk_size bytes of chunk @n into @out, also if they are zeros. */
int backup_objects_read_chunk(const struct backup_dir *dir, const struct manifest *m, uint32_t n,
                              void *out, struct err *err);
/* The same, and replaces the content of @frame with the chunk's file, if it has one. */
int backup_objects_read_with_frame(const struct backup_dir *dir, const struct manifest *m,
                                   uint32_t n, void *out, struct buf *frame, struct err *err);
/* Checks an object without knowing its size. @scratch has CHUNK_BYTES_MAX bytes. */
int backup_objects_check(const struct backup_dir *dir, enum backup_kind kind,
                         const struct chunk_id *id, void *scratch, struct err *err);
/* Returns the size of the object's file without reading it. An empty file counts as missing. */
int64_t backup_objects_size(const struct backup_dir *dir, enum backup_kind kind,
                            const struct chunk_id *id);
/* The same, and tells when the file was last changed or moved. INT64_MAX: that is not known. */
int64_t backup_objects_stat(const struct backup_dir *dir, enum backup_kind kind,
                            const struct chunk_id *id, int64_t *changed_us_out);
/* Whether its last check could not read the file. */
bool backup_objects_is_unreadable(const struct backup_dir *dir, enum backup_kind kind,
                                  const struct chunk_id *id);
/* Adds the objects of both kinds for which that is so to @ids. */
int backup_objects_list_unreadable(const struct backup_dir *dir, struct id_set *ids);

/* The objects are spread over folders by the first byte of their names. This calls @fn for those in
 * one folder, until it does not return 0. Files with other names are left out. */
enum { BACKUP_FOLDERS = 256 };
typedef int (*backup_object_fn)(void *arg, enum backup_kind kind, const struct chunk_id *id);
int backup_objects_each(const struct backup_dir *dir, enum backup_kind kind, unsigned folder,
                        backup_object_fn fn, void *arg);

/* --- writing -------------------------------------------------------------------------------- */

/* A sync mostly waits, and a file system commits those together that wait at the same time. */
enum { BACKUP_SYNCS_AT_ONCE = 16 };

/* The folders whose names may not be durable yet. */
struct backup_unsynced {
    bool all; /* an earlier run did not finish */
    atomic_bool folders[BACKUP_MANIFEST + 1][BACKUP_FOLDERS];
};

/* An open file in the folder `tmp`, which is written but not synced. */
struct backup_temporary {
    struct fs_file *file;
    unsigned number;
    int64_t size;
};

/* Makes the folders, and removes the temporary files of killed runs. Call it before the first
 * write, and again after backup_objects_sync. */
int backup_objects_prepare(const struct backup_dir *dir, struct backup_unsynced *out,
                           struct err *err);
/* Writes the file for the plain @data, whose digest is @id. At 0, backup_objects_commit must
 * follow. */
int backup_objects_write(const struct backup_dir *dir, enum backup_kind kind,
                         const struct chunk_id *id, const void *data, size_t size,
                         struct backup_temporary *out, struct err *err);
/* Syncs and closes the file, and then gives it its name, which is durable after
 * backup_objects_sync. If that fails, the file is removed. */
int backup_objects_commit(const struct backup_dir *dir, struct backup_unsynced *unsynced,
                          enum backup_kind kind, const struct chunk_id *id,
                          const struct backup_temporary *temporary, struct err *err);
/* Makes all names durable, also those that a killed run or another program has left. */
int backup_objects_sync(const struct backup_dir *dir, const struct backup_unsynced *unsynced,
                        struct err *err);
/* Moves a damaged object into the folder `damaged`, so that the next run fetches it again. */
int backup_objects_set_aside(const struct backup_dir *dir, enum backup_kind kind,
                             const struct chunk_id *id);
bool backup_objects_is_set_aside(const struct backup_dir *dir, enum backup_kind kind,
                                 const struct chunk_id *id);
/* A read error may pass, and the file may be the only copy. So the file stays, and a note in the
 * folder `damaged` makes the next run replace it, if the cluster still has its data. */
int backup_objects_note_unreadable(const struct backup_dir *dir, enum backup_kind kind,
                                   const struct chunk_id *id);
void backup_objects_note_readable(const struct backup_dir *dir, enum backup_kind kind,
                                  const struct chunk_id *id);
int backup_objects_remove(const struct backup_dir *dir, enum backup_kind kind,
                          const struct chunk_id *id);

/* Pure. Unpacks the file of the chunk @id into @out, which has @room bytes. Returns the chunk's
 * size, or TSR_ECORRUPT. */
long backup_objects_unpack(const struct chunk_id *id, const void *file, size_t file_size, void *out,
                           size_t room);

#endif
