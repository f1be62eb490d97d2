/* Without a virtual IP, Keystone's catalog names a single host. Only the admin endpoint moves by
 * itself, so clients fail while that host is down. Thread: the control loop. */
#ifndef DAEMON_CATALOG_HOSTS_H
#define DAEMON_CATALOG_HOSTS_H

#include "daemon/daemon.h"

/* Adds CATALOG_HOST_DOWN for each registered host that was removed, or that @warnings call down. */
void catalog_hosts_warn(struct daemon *d, json_t *warnings);

#endif
