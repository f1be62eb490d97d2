/* Resets a host: moves its identity, log and metadata out of the way, and leaves its images.
 *
 * reset_begin writes the file `resetting` in data_dir, which names a new folder. reset_finish moves
 * the state into that folder and removes the file. A process that finds the file calls reset_finish
 * before it uses anything else, so a reset may be killed at any step. A directory that is a link or
 * a mount point stays, and its content moves into a folder of the same name inside it. Nothing is
 * deleted or copied.
 *
 * The command and the daemon both use this. All calls block. @err names the file at fault. */
#ifndef TESSERA_MODEL_RESET_H
#define TESSERA_MODEL_RESET_H

#include "tessera/base/err.h"
#include "tessera/sys/fs.h"

#define RESET_FOLDER_PREFIX "before-reset-"
enum { RESET_FOLDER = 64 };

/* Changes nothing. *needed_out: there is state to move, or a reset to finish. It fails for what
 * would stop a reset halfway: a link to a disk that is not mounted, or missing permissions. */
int reset_check(struct fs *fs, const char *data_dir, bool *needed_out, struct err *err);
/* Decides the reset durably. The host may still run. If a reset has begun already, @folder_out is
 * the folder of that one. */
int reset_begin(struct fs *fs, const char *data_dir, int64_t now_s, char folder_out[RESET_FOLDER],
                struct err *err);
/* The caller holds the lock of data_dir. @folder_out is "" if no reset had begun. */
int reset_finish(struct fs *fs, const char *data_dir, char folder_out[RESET_FOLDER],
                 struct err *err);
/* Whether @path is a link or a mount point, which an operator has put there and must stay. */
bool reset_keeps_directory(const char *path);
/* Whether an entry of such a directory is no part of a host's present state. */
bool reset_keeps_entry(const char *name);

#endif
