/* Whether all hosts store the `owner_message` of import.fail. Any thread. */
#ifndef TESSERA_CLUSTER_OWNER_MESSAGES_H
#define TESSERA_CLUSTER_OWNER_MESSAGES_H

#include "tessera/cluster.h"

bool cluster_owner_messages_known(struct cluster_load *load);
void cluster_owner_messages_known_set(struct cluster_load *load, bool known);

#endif
