/* Keeps a host from starting beside hosts that are too old for it. */
#ifndef DAEMON_FORMING_OLDER_HOSTS_H
#define DAEMON_FORMING_OLDER_HOSTS_H

#include "daemon/daemon.h"

/* Call it before any store is opened. TSR_ENOTSUP: this version has not run here yet, and a host
 * that is too old answers. It blocks for some seconds at most, and writes nothing. */
int older_hosts_check(struct daemon *d, struct err *err);

#endif
