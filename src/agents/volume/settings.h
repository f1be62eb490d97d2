/* volumes.conf: which volumes this host wants. conf/volumes.conf describes the keys. */
#ifndef AGENTS_VOLUME_SETTINGS_H
#define AGENTS_VOLUME_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"

enum { VOLUME_TEXT = 256, VOLUME_PATH = 1024, VOLUME_COUNT_MAX = 16, GIB_SHIFT = 30 };

struct volume_settings {
    char cloud[VOLUME_TEXT], type[VOLUME_TEXT], zone[VOLUME_TEXT];
    char mount_dir[VOLUME_TEXT], connector[VOLUME_TEXT], lock_path[VOLUME_TEXT];
    int64_t size_gib, size_max_gib, count_max, grow_at_percent;
    bool multipath;
};

/* Parses @size bytes in place. @text must have room for one more. TSR_EINVAL names the line. */
int volume_settings_parse(char *text, size_t size, struct volume_settings *out, struct err *err);
/* Also refuses a file that others than root can change, because it names a program. */
int volume_settings_load(const char *path, struct volume_settings *out, struct err *err);
/* Reads a size such as "100GiB". The service counts in whole GiB. */
int volume_settings_parse_size(const char *text, int64_t *gib_out, struct err *err);

#endif
