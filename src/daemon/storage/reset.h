/* The daemon's part of `tessera host reset` (model/reset.h). Private to daemon/. */
#ifndef DAEMON_STORAGE_RESET_H
#define DAEMON_STORAGE_RESET_H

#include "daemon/daemon.h"

/* At the start, with the lock of data_dir: finishes a reset that has begun. */
int reset_resume(struct daemon *d, struct err *err);
/* api_options.reset. Any loop. */
int reset_requested(bool start, json_t **out, struct err *err);

#endif
