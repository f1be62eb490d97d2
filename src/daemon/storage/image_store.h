/* The real disks of this host's image data and their index, for host/images.c. All block. */
#ifndef DAEMON_STORAGE_IMAGE_STORE_H
#define DAEMON_STORAGE_IMAGE_STORE_H

#include "daemon/daemon.h"

/* Checks the text of the settings data_dir and disks. */
int image_store_check_settings(const struct config *cfg, struct err *err);
/* For --check-config: calls @report for each disk that a start would refuse. */
void image_store_check_disks(const struct config *cfg,
                             void (*report)(const char *setting, const char *text));
int image_store_open_index(const struct daemon *d, struct kv **out);
/* These two are host_env_ops.open_disks and mark_packed. */
int image_store_open_disks(struct local_host *h, struct disks_options *options,
                           struct chunk_store **out, struct err *err);
int image_store_mark_packed(struct local_host *h);
/* Call it before the metadata store and the apply pool are closed. */
void image_store_end_marking(void);

/* Release 0.1.0 takes the fence in index/ for damage, but it stops at a marked vote record. Call
 * this only while consensus is closed. */
void image_store_fence_log(const struct daemon *d);

#endif
