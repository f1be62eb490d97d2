/* The last request of a service that lacked its token (tessera/cluster/service_tokens.h). Private
 * to cluster/. */
#ifndef CLUSTER_STATUS_SERVICE_TOKENS_H
#define CLUSTER_STATUS_SERVICE_TOKENS_H

#include "tessera/cluster/service_tokens.h"

struct token_lapse {
    atomic_uint_fast64_t until_ms; /* the end of its warning */
    atomic_bool locked;            /* guards the address, and only for one copy or comparison */
    char address[64];
};

/* Appends this host's warnings to @list. */
void service_tokens_warn(struct cluster *c, json_t *list);

#endif
