/* Stores objects in a directory of backups without waiting for each sync. The caller compresses and
 * writes a file, and other threads sync it and then give it its name. So many syncs overlap, and a
 * file system can commit them together.
 *
 * Life: backup_writer_start -> backup_writer_put, from any thread -> backup_writer_finish. */
#ifndef AGENTS_BACKUP_BACKUP_WRITER_H
#define AGENTS_BACKUP_BACKUP_WRITER_H

#include "agents/backup/backup_objects.h"

/* The chunks whose files have got their names. */
struct backup_written {
    struct id_set chunks;
    int64_t count, bytes; /* these go on counting when the set is cleared */
};

struct backup_writer;

/* The writer adds to @unsynced and @written, which nobody else may use until it has finished. */
int backup_writer_start(const struct backup_dir *dir, struct backup_unsynced *unsynced,
                        struct backup_written *written, struct backup_writer **out,
                        struct err *err);
/* Whether the chunk is among the written ones, or on its way there. */
bool backup_writer_has_chunk(struct backup_writer *w, const struct chunk_id *id);
/* Begins to store the plain @data, whose digest is @id, unless the writer has it already. Waits
 * while too many files are unfinished. It also fails if an earlier file could not be stored. */
int backup_writer_put(struct backup_writer *w, enum backup_kind kind, const struct chunk_id *id,
                      const void *data, size_t size, struct err *err);
/* Waits for all files, and frees the writer. 0: each is synced and has its name, which is durable
 * after backup_objects_sync. */
int backup_writer_finish(struct backup_writer *w, struct err *err);

#endif
