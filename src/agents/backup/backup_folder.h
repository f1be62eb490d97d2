/* The names of the backups in a directory. */
#ifndef AGENTS_BACKUP_BACKUP_FOLDER_H
#define AGENTS_BACKUP_BACKUP_FOLDER_H

#include "tessera/client/user_file.h"

/* Reserves DIR/tessera-TIME.backup by making its part. */
void backup_folder_reserve(const char *dir, char path_out[USER_FILE_ROOM]);
/* Gives the output to such a path, and its part, the first free name from @made_at_s on. */
int backup_folder_redate(struct output *to, int64_t made_at_s);
/* Turns such a path into DIR/stale-tessera-TIME.backup, which `--keep` does not count. */
void backup_folder_stale_name(char path[USER_FILE_ROOM]);
/* The same for DIR/partial-tessera-TIME.backup, which lacks image data. */
void backup_folder_partial_name(char path[USER_FILE_ROOM]);
/* Removes the parts that killed commands have left. */
void backup_folder_tidy(const char *dir);

/* These two go by the ending alone. */
bool backup_folder_is_backup(const char *name);
bool backup_folder_is_part(const char *name);
/* Whether the command gives backups such names. Other files are the operator's, and are kept. */
bool backup_folder_rotates(const char *name, bool partial_too);
bool backup_folder_is_partial(const char *name);
/* Returns @out, the path of the file @name in @dir. */
const char *backup_folder_path(const char *dir, const char *name, char out[USER_FILE_ROOM]);

#endif
