/* tessera backup create --data. */
#ifndef CLI_BACKUP_BACKUP_DATA_H
#define CLI_BACKUP_BACKUP_DATA_H

#include "cli/backup/backup_fetch.h"
#include "cli/health/run_report.h"

/* Makes a backup with image data in the directory @path. Call it after cli_connect. @keep 0 keeps
 * all backups. Prints the result, reports it as the end of @run, and returns an exit code. */
int backup_data_create(struct backup_fetch *file, const char *path, bool init, size_t keep,
                       const struct run_report *run);

#endif
