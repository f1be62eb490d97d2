/* Which file system a path is on, according to the kernel. Thread: any; no state. */
#ifndef TESSERA_SYS_MOUNTS_H
#define TESSERA_SYS_MOUNTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { MOUNT_PATH = 1200 };
struct mount {
    char path[MOUNT_PATH]; /* the mount point */
    char root[MOUNT_PATH]; /* which directory of the file system is mounted there */
    char device[32];       /* "8:1" */
    char type[32];         /* "ext4" */
    uint64_t pool;         /* equal for the mounts of one btrfs or of one ZFS pool; otherwise 0 */
};

/* Parses one line of /proc/self/mountinfo (proc(5)). False: it is not such a line, or too long for
 * us. */
bool mounts_parse(const char *line, struct mount *out);
/* Whether @path is at or below @mount. Both are absolute, without "..", "//" and a slash at the
 * end. */
bool mounts_below(const char *path, const char *mount);
/* The mount point of the absolute @path, which need not exist. A directory that is mounted over
 * itself does not count; service managers do that to protect other directories. TSR_ENOENT:
 * unknown. */
int mounts_find(const char *path, struct mount *out);
/* If systemd runs this process and has put a directory of its own over the absolute @path, returns
 * the unit's option that does so: "PrivateTmp" or "ProtectHome". Otherwise NULL. */
const char *mounts_sandbox(const char *path);

#endif
