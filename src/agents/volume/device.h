/* Block devices and their XFS file systems, through the system's own tools. */
#ifndef AGENTS_VOLUME_DEVICE_H
#define AGENTS_VOLUME_DEVICE_H

#include <sys/types.h>

#include "agents/volume/settings.h"
#include "tessera/base/buf.h"

/* Runs a tool with a time limit. @input and @output may be NULL. */
int device_tool(const char *const *argv, const char *input, struct buf *output, struct err *err);
/* Checks that the tools for a new volume are installed. */
int device_tools_check(struct err *err);

enum { DEVICE_LABEL = 12 }; /* the most that XFS stores */

struct device_content {
    bool empty; /* blkid knows nothing in it: no file system, partition table or RAID member */
    char type[64], uuid[64], label[64];
};
/* TSR_ENOENT: there is no such device. */
int device_probe(const char *device, struct device_content *out, struct err *err);
/* Whether it is the file system of that volume. */
bool device_holds(const struct device_content *content, const char *volume_id);
/* Waits a while for the kernel to show at least this size. */
int device_await_size(const char *device, int64_t gib, struct err *err);
/* Formats a device that is empty, or that has what an interrupted call left. TSR_EEXIST: it has
 * something else. TSR_EBUSY: somebody has it open. */
int device_format(const char *device, const char *volume_id, struct err *err);

bool device_is_mounted(const char *dir);
/* Whether the mounted file system answers. This blocks while its device hangs. */
bool device_is_working(const char *dir);
/* In bytes; zeros if it is unknown. */
struct device_space {
    double used, total;
};
struct device_space device_space(const char *dir);
/* Makes a mounted file system the property of that user alone. */
int device_give(const char *dir, uid_t uid, gid_t gid, struct err *err);
/* The device that is mounted at @dir. */
int device_of_mount(const char *dir, char out[VOLUME_PATH], struct err *err);
int device_mount(const char *device, const char *dir, struct err *err);
/* With @lazily, open files do not prevent it. A directory that is not mounted is no error. */
int device_unmount(const char *dir, bool lazily, struct err *err);
/* Makes the beginning of @text the label of a mounted file system. */
int device_label(const char *dir, const char *text, struct err *err);

#endif
