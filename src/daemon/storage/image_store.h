/* This host's image data: its disks, their index, and the chunk service over both. All block. */
#ifndef DAEMON_STORAGE_IMAGE_STORE_H
#define DAEMON_STORAGE_IMAGE_STORE_H

#include "daemon/daemon.h"

/* Checks the text of the settings data_dir and disks. */
int image_store_check_settings(const struct config *cfg, struct err *err);
/* For --check-config: calls @report for each disk that a start would refuse. */
void image_store_check_disks(const struct config *cfg,
                             void (*report)(const char *setting, const char *text));
/* Sets d->chunks. */
int image_store_open(struct daemon *d, struct err *err);
/* Call it before the metadata store and the apply pool are closed. */
void image_store_close(struct daemon *d);

/* Release 0.1.0 takes the fence in index/ for damage, but it stops at a marked vote record. Call
 * this only while consensus is closed. */
void image_store_fence_log(const struct daemon *d);

#endif
