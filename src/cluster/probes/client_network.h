/* Whether this host is still on the clients' network (client_network.c). Private to cluster/;
 * control loop. */
#ifndef CLUSTER_PROBES_CLIENT_NETWORK_H
#define CLUSTER_PROBES_CLIENT_NETWORK_H

#include "cluster/internal.h"

enum client_network_state {
    CLIENT_NETWORK_UNKNOWN, /* the host has not asked */
    CLIENT_NETWORK_ANSWERS,
    CLIENT_NETWORK_SILENT,
};

struct client_network *client_network_new(void); /* release it with free() */
/* Every host, with each report. @in_doubt: nothing else shows that it is on that network. */
void client_network_tick(struct cluster *c, bool in_doubt);
void client_network_report(struct cluster *c, json_t *report);
enum client_network_state client_network_of(const struct host_report *report);
/* Whether no neighbour answers this host, although they are more than the other hosts. */
bool client_network_seems_lost(struct cluster *c);

#endif
