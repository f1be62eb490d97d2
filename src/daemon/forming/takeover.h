/* Connects the cluster service with fence_hook, and carries out its takeover. */
#ifndef DAEMON_FORMING_TAKEOVER_H
#define DAEMON_FORMING_TAKEOVER_H

#include "daemon/daemon.h"

int takeover_open(struct daemon *d, struct err *err); /* after cluster_new */
void takeover_free(struct daemon *d);

#endif
