/* Makes drains and rebalances yield to downloads (client_load.c). Private to cluster/; control
 * loop. */
#ifndef CLUSTER_PLACEMENT_CLIENT_LOAD_H
#define CLUSTER_PLACEMENT_CLIENT_LOAD_H

#include "cluster/internal.h"

struct client_load *client_load_new(void); /* release it with free() */
void client_load_tick(struct cluster *c);  /* every host, after each round of reports */
void client_load_report(struct cluster *c, json_t *report);

#endif
