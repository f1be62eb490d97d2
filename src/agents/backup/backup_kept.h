/* The backups that the operator has kept by giving them another ending, or by moving them into a
 * subfolder. They are known by their header. They have no place in the directory's order
 * (backup_order.h), but they need their image data like the others. Calls block. */
#ifndef AGENTS_BACKUP_BACKUP_KEPT_H
#define AGENTS_BACKUP_BACKUP_KEPT_H

#include "agents/backup/backup_dir.h"
#include "tessera/base/json.h"

/* As backup_order_list, followed by the kept backups, newest first. These have `kept`, and their
 * `file` is relative to the directory. A file or folder that cannot be read may be or hold a
 * backup, so it is listed as one that is not `whole`. */
int backup_kept_list_all(const struct backup_dir *dir, json_t **out, struct err *err);
/* The same without the backups in subfolders whose data the directory never had: those of another
 * cluster, and those that were made without --data. */
int backup_kept_list_own(const struct backup_dir *dir, json_t **out, struct err *err);

/* Whether a directory of backups has the image data for the backup at the path @file, which may be
 * in a subfolder. @name_out is then its path relative to @dir_out. */
bool backup_kept_find_dir(const char *file, char dir_out[USER_FILE_ROOM],
                          char name_out[USER_FILE_ROOM]);

#endif
