/* Operators repair a stopped host as root, but its service runs as another user. That user could
 * not read the files that root creates in data_dir, and the service would not start again. */
#ifndef TESSERA_SYS_OWNER_H
#define TESSERA_SYS_OWNER_H

#include "tessera/base/err.h"

/* If this process is root's, makes it act as the owner of @data_dir from now on. New files then
 * belong to that user, and no link in the directory leads to files that this user may not change.
 * If the directory is root's own, the owner of its lock file counts. Does nothing for any other
 * user, or if the directory does not exist. Returns 0, or a negative code with the cause in @err.
 */
int owner_become(const char *data_dir, struct err *err);

#endif
