/* The hosts at which long work can go on when its own one stops, as in a rolling reboot. */
#ifndef TESSERA_CLIENT_OTHER_HOSTS_H
#define TESSERA_CLIENT_OTHER_HOSTS_H

#include "tessera/client/connection.h"
#include "tessera/client/sources.h"

/* Asks for them now, because a host that has stopped cannot name them. Hosts that are down are
 * included, because they may be back by then. Over the local socket there is only one host. */
void other_hosts_find(const struct connection *conn, struct sources *out);
/* Points @conn at one of the @hosts that answers with a quorum, and waits for one as long as for a
 * restart. False: there is none, or the user has interrupted. */
bool other_hosts_switch(struct connection *conn, const struct sources *hosts);

#endif
