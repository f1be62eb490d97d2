/* Gets a backup of the metadata from a host. */
#ifndef AGENTS_BACKUP_BACKUP_FETCH_H
#define AGENTS_BACKUP_BACKUP_FETCH_H

#include "cli/cli.h"
#include "cli/user_file.h"

struct backup_fetch {
    struct cli *cli;
    struct output to;
    bool secrets;
    const char *folder; /* the directory of backups that it goes into, or NULL */
    /* results */
    bool stale;
    int64_t bytes;
    int64_t images;     /* 0 if it cannot be read back, as from a pipe */
    int64_t made_at_us; /* likewise */
};

/* Writes it to @fd, which output_open returned for c->to, syncs it and reads it back. In a
 * folder, it follows the backups that are there (backup_order.h), and c->to gets another name if
 * this machine's clock is wrong. Prints the reason for a failure, and returns an exit code. */
int backup_fetch(struct backup_fetch *c, int fd);

#endif
