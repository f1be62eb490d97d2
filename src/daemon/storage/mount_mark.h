/* The mark says that a disk belongs at data_dir, or one directory above. It is a small file on
 * another file system, `.tessera-XXXXXXXX`, so it is still there when the disk is not mounted.
 * Private to daemon/. Thread: the control loop, while the host starts. */
#ifndef DAEMON_STORAGE_MOUNT_MARK_H
#define DAEMON_STORAGE_MOUNT_MARK_H

#include "daemon/daemon.h"

struct mount_mark {
    char file[PATH_BYTES], mount[PATH_BYTES], host[128];
};

/* In both functions, @dir is data_dir as an absolute path without links. */
/* Does nothing unless @dir has a disk of its own. A failure is only logged. */
void mount_mark_write(const struct daemon *d, const char *dir);
bool mount_mark_find(const struct daemon *d, const char *dir, struct mount_mark *out);

/* "/a/b" -> "/a" -> "/" */
void path_go_up(char *path);

#endif
