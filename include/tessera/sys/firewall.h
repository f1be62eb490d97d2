/* Whether this machine's own firewall is why a connection has failed. */
#ifndef TESSERA_SYS_FIREWALL_H
#define TESSERA_SYS_FIREWALL_H

#include <stdbool.h>

struct conn;

/* @failed could not be opened, and is not closed yet. Returns true if this machine's packet filter
 * lets no connection to any of its addresses out. It sends one SYN to each, and does not block.
 * Without CAP_NET_RAW, which hosts have for a virtual IP, the answer is false. */
bool firewall_keeps_in(const struct conn *failed);

#endif
