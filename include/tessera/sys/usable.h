/* Why this process cannot work in a directory, in words for the operator. Thread: any; blocks. */
#ifndef TESSERA_SYS_USABLE_H
#define TESSERA_SYS_USABLE_H

#include <stdbool.h>

enum { USABLE_WHY = 1024 };

/* To be called after a call on a file failed, because it also minds files that nobody needs: looks
 * whether this process may use @name in the directory @top (NULL: @top itself), and everything in
 * it, @depth levels deep (0: it may be a file). If it does not exist, looks whether it can be
 * created. @written: files are written to, and not only read. 0, or a code and a sentence that
 * names the file at fault and the way out: TSR_EEXIST: a file is where a directory should be.
 * TSR_ENOENT: a link leads nowhere. TSR_EFORBIDDEN: somebody else owns it. TSR_EIO: the file system
 * is read-only, or fails. */
int usable(const char *top, const char *name, unsigned depth, bool written, char why[USABLE_WHY]);
/* The same for all that a host keeps in its data_dir. */
int usable_data_dir(const char *data_dir, char why[USABLE_WHY]);
/* Writes and syncs a file without a name in @folder. TSR_EIO: the file system is read-only, or
 * fails. Any other failure, such as a full disk, returns 0. */
int usable_for_writes(const char *folder);

#endif
