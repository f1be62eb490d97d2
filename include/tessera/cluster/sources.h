/* Which hosts are worth asking for their replicas. Any thread. */
#ifndef TESSERA_CLUSTER_SOURCES_H
#define TESSERA_CLUSTER_SOURCES_H

#include "tessera/cluster.h"

/* False for the hosts that cluster_read_order puts last, because they are unfit or unknown. */
bool cluster_is_good_source(struct cluster_load *load, uint64_t host);

#endif
