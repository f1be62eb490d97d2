/* Whether all hosts know the commands quota.check and image.stored. Any thread. */
#ifndef TESSERA_CLUSTER_LEDGER_H
#define TESSERA_CLUSTER_LEDGER_H

#include "tessera/cluster.h"

bool cluster_ledger_known(struct cluster_load *load);
void cluster_ledger_known_set(struct cluster_load *load, bool known);

#endif
