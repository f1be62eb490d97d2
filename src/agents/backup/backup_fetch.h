/* Gets a backup of the metadata from a host. */
#ifndef AGENTS_BACKUP_BACKUP_FETCH_H
#define AGENTS_BACKUP_BACKUP_FETCH_H

#include "tessera/client/connection.h"
#include "tessera/client/user_file.h"

struct backup_fetch {
    struct connection *conn;
    struct output to;
    bool secrets;
    const char *folder; /* the directory of backups that it goes into, or NULL */
    bool metadata_only; /* that directory gets no image data */
    /* results */
    bool stale;
    int64_t bytes;
    int64_t images;     /* 0 if it cannot be read back, as from a pipe */
    int64_t made_at_us; /* likewise */
};

/* Writes it to @fd, which output_open returned for c->to, syncs it and reads it back. In a
 * folder, it follows the backups that are there (backup_order.h), and c->to gets another name if
 * this machine's clock is wrong. Returns 0, or a code whose cause the observer was told. */
int backup_fetch(struct backup_fetch *c, int fd);

#endif
