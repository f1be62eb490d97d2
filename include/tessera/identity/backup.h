/* Backups of a cluster's metadata, with or without its secrets. */
#ifndef TESSERA_IDENTITY_BACKUP_H
#define TESSERA_IDENTITY_BACKUP_H

#include "tessera/identity.h"
#include "tessera/sys/fs.h"

struct config;

/* Writes a backup into @file. Without @secrets it leaves out passwords, application credentials,
 * keys and join tokens, so nobody who reads it can log in, sign tokens or make certificates. With
 * @secrets the head contains the cluster's key under "cluster_key". @stale: no majority has
 * confirmed the state, and the head says so. The head also has those settings of @cfg (may be NULL)
 * that the cluster does not store. Blocking: pool threads. */
int identity_backup(struct identity *id, const struct config *cfg, bool secrets, bool stale,
                    int64_t made_at_us, struct fs *fs, struct fs_file *file, int64_t *size_out);

#endif
