/* Copies the manifests and chunks that a backup names and its directory lacks from the cluster. */
#ifndef AGENTS_BACKUP_BACKUP_COPY_H
#define AGENTS_BACKUP_BACKUP_COPY_H

#include "agents/backup/backup_writer.h"
#include "tessera/base/id_set.h"
#include "tessera/client.h"

struct backup_copy {
    const struct backup_dir *dir;
    struct site *site;
    const struct id_set *present;    /* these chunks are neither looked for nor copied */
    struct backup_unsynced unsynced; /* from backup_objects_prepare */
    /* The rest adds up over several runs. */
    json_t *reasons; /* an object of the caller: why an image could not be read, by its id */
    bool impatient;  /* data stayed unavailable once, so nobody waits for more of it */
    int64_t read_bytes;
    struct backup_written written; /* the caller clears its set */
};

/* An image that cannot be read is no failure, so survey the backup @file afterwards. It fails if
 * the directory cannot be written or the host cannot be used, and with TSR_ECANCELED after a
 * signal.
 */
int backup_copy_run(struct backup_copy *copy, const char *file, struct err *err);

#endif
