/* The order of the backups in a directory. Everything that asks for the newest one uses it.
 *
 * The log's index goes back when hosts are reverted to snapshots, and a clock may show any date. So
 * each new backup names, by digest, the backups that were in its directory before it, and thereby
 * follows them. A backup that no other follows ends a branch. There is usually one branch. Another
 * one appears when files are copied in, or when a backup is written without knowing the others. */
#ifndef AGENTS_BACKUP_BACKUP_ORDER_H
#define AGENTS_BACKUP_BACKUP_ORDER_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* Reads and checks the files *.backup in the directory @path, with or without image data. *out is a
 * new array of their backup_facts in the order of backup_order_sort, with `file` (the name),
 * `partial` (it lacked data when it was made), and `error` unless it is `whole`. Blocks. */
int backup_order_list(const char *path, json_t **out, struct err *err);

/* The rest is pure. */

/* Puts each backup before those that it follows, and those that are not whole last. It sets
 * `ends_branch` in the whole ones. Dates only decide between backups of different branches. */
void backup_order_sort(json_t *backups);
/* Sets followed[i] for each of the sorted @backups that one with leads[k] follows, directly or
 * through others, and clears it for the rest. */
void backup_order_mark(const json_t *backups, const bool *leads, bool *followed);
/* Whether @other ends another branch than @backup. A copy of the same file does not. */
bool backup_order_is_rival(const json_t *backup, const json_t *other);
/* Whether the sorted @backups have more than one branch. */
bool backup_order_is_branched(const json_t *backups);
/* Whether the head of @later, which may be damaged, names @earlier. */
bool backup_order_names(const json_t *later, const json_t *earlier);

/* Returns a new array with the digests for the head of the backup with these @facts. @earlier are
 * the sorted backups that its directory had before the backup was requested. */
json_t *backup_order_predecessors(const json_t *earlier, const json_t *facts);

#endif
