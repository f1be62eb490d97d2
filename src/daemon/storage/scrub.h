/* The scrubber of this host, from its start to its end. */
#ifndef DAEMON_STORAGE_SCRUB_H
#define DAEMON_STORAGE_SCRUB_H

#include "daemon/daemon.h"

int scrub_open(struct daemon *d);
/* Where the pointer to it is kept, for cluster_options. */
struct scrubber *const *scrub_seen(void);
/* @cb(@arg), later, on the control loop. */
void scrub_close(void (*cb)(void *arg), void *arg);

#endif
