/* Backups of a cluster's metadata, with or without its secrets. */
#ifndef TESSERA_IDENTITY_BACKUP_H
#define TESSERA_IDENTITY_BACKUP_H

#include "tessera/identity.h"
#include "tessera/sys/fs.h"

struct config;

/* What the head of a backup says about its making. */
struct backup_making {
    int64_t made_at_us;
    bool secrets;
    bool stale;         /* no majority has confirmed the state */
    bool time_in_doubt; /* so no older backup may be forgotten by this date */
};

/* Writes a backup into @file. Without secrets it leaves out passwords, application credentials,
 * keys and join tokens, so nobody who reads it can log in, sign tokens or make certificates. With
 * them the head contains the cluster's key under "cluster_key". The head also has those settings of
 * @cfg (may be NULL) that the cluster does not store. Blocking: pool threads. */
int identity_backup(struct identity *id, const struct config *cfg, struct backup_making making,
                    struct fs *fs, struct fs_file *file, int64_t *size_out);

#endif
