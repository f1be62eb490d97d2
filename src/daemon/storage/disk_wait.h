/* A host whose disk refuses writes. Private to daemon/. */
#ifndef DAEMON_STORAGE_DISK_WAIT_H
#define DAEMON_STORAGE_DISK_WAIT_H

#include <stdbool.h>

struct daemon;

/* Consensus has stopped because a write failed. True: the disk refuses all writes, so the host
 * waits until it takes them, and then starts anew. False: the disk seems fine. */
bool disk_wait_begin(struct daemon *d);
/* Stops consensus, and keeps the host running as without a majority until somebody stops it. */
void disk_wait_for_operator(struct daemon *d, const char *why);
/* Ends the wait, if there is one, because the host stops. */
void disk_wait_end(void);
/* Why the host waits, or "". */
const char *disk_wait_reason(void);

#endif
