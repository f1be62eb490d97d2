/* Reads and hashes the chunks and manifests of a directory. It names the bad ones on standard
 * error, moves the damaged ones aside and notes the unreadable ones, so that the next backup
 * fetches both again. */
#ifndef AGENTS_BACKUP_BACKUP_SCAN_H
#define AGENTS_BACKUP_BACKUP_SCAN_H

#include <pthread.h>

#include "agents/backup/backup_objects.h"
#include "tessera/base/map.h"
#include "tessera/client/meter.h"

/* It begins as zeros, except for the first four. */
struct backup_scan {
    const struct backup_dir *dir;
    int64_t since_us;             /* files that have not changed since then are left out */
    const struct id_set *written; /* and so are these chunks, which this process wrote; or NULL */
    bool skips[BACKUP_MANIFEST + 1]; /* by kind */
    struct map bad;                  /* ids */
    struct id_set good; /* the chunks that are there, and were either read or left out */
    int64_t files, bytes;
    int64_t left_bad;     /* bad files that are still in their places */
    int64_t left_unnoted; /* those of them that a backup run would trust */
    bool unlisted;        /* a folder could not be listed */
    /* private */
    pthread_mutex_t lock;
    struct id_set unreadable; /* in earlier checks */
    bool knows_unreadable;
    unsigned next; /* folder */
    struct meter meter;
};
void backup_scan_run(struct backup_scan *s);
void backup_scan_free(struct backup_scan *s);

#endif
