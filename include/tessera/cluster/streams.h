/* Whether all hosts know streams (image/stream.h). Any thread. */
#ifndef TESSERA_CLUSTER_STREAMS_H
#define TESSERA_CLUSTER_STREAMS_H

#include "tessera/cluster.h"

enum hosts_know cluster_load_streams(struct cluster_load *load);
void cluster_load_streams_set(struct cluster_load *load, enum hosts_know know);

#endif
