/* Whether data_dir is the directory that it was before. Private to daemon/. Thread: the control
 * loop. */
#ifndef DAEMON_STORAGE_DATA_DIR_H
#define DAEMON_STORAGE_DATA_DIR_H

#include "daemon/daemon.h"
#include "tessera/sys/usable.h"

enum { DATA_DIR_WHY = USABLE_WHY + 512 };
/* A start failed with code @rv and @reason. If that says no more than the code, and a file in
 * data_dir is at fault, adds which one and what to do. */
const char *data_dir_explain(const struct daemon *d, int rv, const char *reason,
                             char out[DATA_DIR_WHY]);
/* A host of a cluster runs on data_dir. Notes its mount point outside that disk. */
void data_dir_remember(const struct daemon *d);
/* data_dir contains no host. @why: the explanation for users and operators. True: its disk is not
 * mounted. The program then restarts as soon as the disk is there, and no new cluster may be made
 * here. Otherwise it sets *reason_out to the enum reason of the explanation. */
bool data_dir_look(struct daemon *d, char *why, size_t why_size, unsigned *reason_out);
/* The host stops, so it no longer waits for its disk. */
void data_dir_look_end(void);

#endif
