/* Orders of the operator that are in a host's record: drain and maintenance. Thread: any. */
#ifndef TESSERA_CLUSTER_ORDERS_H
#define TESSERA_CLUSTER_ORDERS_H

#include "tessera/cluster/host.h"

/* The command that ends the drain of a host, and with @rest also its maintenance. NULL: neither was
 * ordered. */
json_t *host_orders_end(const struct host *host, bool rest);

#endif
