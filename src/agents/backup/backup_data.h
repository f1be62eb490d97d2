/* tessera backup create --data. */
#ifndef AGENTS_BACKUP_BACKUP_DATA_H
#define AGENTS_BACKUP_BACKUP_DATA_H

#include "agents/backup/backup_fetch.h"
#include "agents/backup/backup_prune.h"

/* Makes a backup with image data in the directory @path. Call it after cli_connect.
 * Prints the result, reports it as the end of @run, and returns an exit code. */
int backup_data_create(struct backup_fetch *file, const char *path, bool init,
                       struct backup_prune *prune, struct run_report *run);

#endif
