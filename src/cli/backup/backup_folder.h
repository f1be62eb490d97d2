/* A directory of backups: the names of new ones, and which old ones `--keep` deletes. */
#ifndef CLI_BACKUP_BACKUP_FOLDER_H
#define CLI_BACKUP_BACKUP_FOLDER_H

#include "cli/user_file.h"

/* Reserves DIR/tessera-TIME.backup by making its part. */
void backup_folder_reserve(const char *dir, char path_out[USER_FILE_ROOM]);
/* Turns such a path into DIR/stale-tessera-TIME.backup, which `--keep` of older releases does not
 * count. */
void backup_folder_stale_name(char path[USER_FILE_ROOM]);
/* The same for DIR/partial-tessera-TIME.backup, which lacks image data. */
void backup_folder_partial_name(char path[USER_FILE_ROOM]);
/* Removes the parts that killed commands have left. */
void backup_folder_tidy(const char *dir);

/* Deletes the backups that are older than the @keep newest ones, of which @made, a whole and
 * durable backup in @dir, is the first. Only what the files contain decides: a backup counts and
 * can be deleted only if it is whole, of the same cluster and history as @made, and earlier in the
 * log. A stale backup does not count, and a stale @made deletes nothing. False: something could not
 * be listed or deleted, and the reason was printed.
 *
 * In a directory with image data, a backup counts only if @has_data says so. Otherwise it is NULL.
 */
typedef bool (*backup_has_data_fn)(void *arg, const char *name);
bool backup_folder_prune(const char *dir, const char *made, size_t keep,
                         backup_has_data_fn has_data, void *arg);

#endif
