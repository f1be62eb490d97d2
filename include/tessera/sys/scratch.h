/* Large temporary files. They have no name, so their space is free again when they are closed, even
 * if the process is killed. All calls block. */
#ifndef TESSERA_SYS_SCRATCH_H
#define TESSERA_SYS_SCRATCH_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"

/* Where a command makes them: $TMPDIR, or else /var/tmp, because /tmp is often in memory. */
const char *scratch_user_dir(void);
/* Returns the descriptor of a new, empty file in @dir, or an error. */
int scratch_open(const char *dir);
/* Appends all of @data, with holes for its zeros. TSR_ENOSPC also if less than @keep_free bytes
 * would be left for others. */
int scratch_append(int fd, const void *data, size_t size, uint64_t keep_free);
/* Reads up to @size bytes at @offset, and frees their space if the file system can. Call it for the
 * file's parts in their order. Returns how many were read, or an error. */
long scratch_consume(int fd, void *data, size_t size, uint64_t offset);
/* Describes the failure @code of such a file in @dir to the user of a command. Returns @code. */
int scratch_explain(struct err *err, int code, const char *dir);

#endif
