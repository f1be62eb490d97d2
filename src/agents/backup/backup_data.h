/* tessera backup create --data. */
#ifndef AGENTS_BACKUP_BACKUP_DATA_H
#define AGENTS_BACKUP_BACKUP_DATA_H

#include "agents/backup/backup_fetch.h"
#include "agents/backup/backup_prune.h"

struct backup_data {
    struct backup_fetch *file;
    struct backup_prune *prune;
    const char *path; /* of the directory */
    bool init;        /* it may be a new one */
    /* results */
    bool committed;       /* the backup has its name */
    bool durable;         /* and keeps it after a power cut */
    json_t *lacking;      /* the images whose data it lacks */
    json_t *only_in_ceph; /* the ids of those whose data no host had; may be NULL */
    int64_t images, chunks, read_bytes, written_bytes, freed;
    struct err failure; /* why no backup was made, if that is known */
};

/* Makes a backup with image data, and prunes the older ones. Returns 0 if both are complete, or
 * else a code. Call backup_data_free in any case. */
int backup_data_create(struct backup_data *job);
void backup_data_free(struct backup_data *job);

#endif
