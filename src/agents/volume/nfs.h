/* The connector for volumes that are files on an NFS share. A loop device with direct I/O makes a
 * block device of the file, whose length is never changed here. */
#ifndef AGENTS_VOLUME_NFS_H
#define AGENTS_VOLUME_NFS_H

#include "agents/volume/settings.h"
#include "tessera/base/json.h"

int nfs_connect(const struct volume_settings *s, const json_t *connection,
                char device_out[VOLUME_PATH], struct err *err);
int nfs_disconnect(const struct volume_settings *s, const json_t *connection, struct err *err);
int nfs_extend(const struct volume_settings *s, const json_t *connection, struct err *err);

#endif
