/* Which backup of a directory `tessera restore` takes. */
#ifndef CLI_BACKUP_RESTORE_CHOICE_H
#define CLI_BACKUP_RESTORE_CHOICE_H

#include "agents/backup/backup_dir.h"

/* Takes the newest backup that can be read. If it lacks data while another one is complete, if a
 * newer one is damaged, or if there are several branches, this shows the backups and asks, unless
 * @yes. Returns an exit code.
 *
 * @status is that of the host's cluster, or NULL. A restore that has begun stays with its backup.
 */
int restore_choice_make(const struct backup_dir *dir, const json_t *status, bool yes,
                        char path_out[USER_FILE_ROOM]);
/* Whether the generation in @status began with a restore of the backup with these @facts. */
bool restore_choice_began(const json_t *status, const json_t *facts);

#endif
