/* Which backup of a directory `tessera restore` takes. */
#ifndef CLI_BACKUP_RESTORE_CHOICE_H
#define CLI_BACKUP_RESTORE_CHOICE_H

#include "cli/backup/backup_dir.h"

/* Finds the newest backup for which the directory has the files of all images, or else the newest
 * readable one. It prints which ones it has skipped, and why. False: there is none. */
bool restore_choice_find(const struct backup_dir *dir, char path_out[USER_FILE_ROOM]);

#endif
