/* Which backup of a directory `tessera restore` takes. */
#ifndef CLI_BACKUP_RESTORE_CHOICE_H
#define CLI_BACKUP_RESTORE_CHOICE_H

#include "cli/backup/backup_dir.h"

/* Finds the newest backup for which the directory has the files of all images, or else the newest
 * readable one. It prints which ones it has skipped, and why. False: there is none.
 *
 * @status is that of the host's cluster, or NULL. The backup from which that cluster was restored
 * is not skipped, whatever it has lost since. */
bool restore_choice_find(const struct backup_dir *dir, const json_t *status,
                         char path_out[USER_FILE_ROOM]);
/* Whether the generation in @status began with a restore of the backup with these @facts. */
bool restore_choice_began(const json_t *status, const json_t *facts);

#endif
