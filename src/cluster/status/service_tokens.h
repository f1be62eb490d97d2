/* The last request of a service that lacked its token (tessera/cluster/service_tokens.h). Private
 * to cluster/. */
#ifndef CLUSTER_STATUS_SERVICE_TOKENS_H
#define CLUSTER_STATUS_SERVICE_TOKENS_H

#include "tessera/cluster/service_tokens.h"

struct service_tokens *service_tokens_new(void); /* release it with free() */

/* Appends this host's warnings to @list. */
void service_tokens_warn(struct cluster *c, json_t *list);

#endif
