/* The hosts at which a backup can go on when its own one stops, as in a rolling reboot. */
#ifndef AGENTS_BACKUP_BACKUP_HOSTS_H
#define AGENTS_BACKUP_BACKUP_HOSTS_H

#include "tessera/client/connection.h"
#include "tessera/client/sources.h"

/* Asks for them now, because a host that has stopped cannot name them. Hosts that are down are
 * included, because they may be back by then. Over the local socket there is only one host. */
void backup_hosts_find(const struct connection *conn, struct sources *out);
/* Points @conn at one of the @hosts that answers with a quorum, and waits for one as long as for a
 * restart. False: there is none, or the user has interrupted. */
bool backup_hosts_switch(struct connection *conn, const struct sources *hosts);

#endif
