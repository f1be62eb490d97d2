/* The hosts with their votes, states and reports (roster.c). Private to cluster/; control loop. */
#ifndef CLUSTER_FITNESS_ROSTER_H
#define CLUSTER_FITNESS_ROSTER_H

#include "cluster/internal.h"

/* All hosts, as `host.list` shows them. A new reference. NULL: their records cannot be read. */
json_t *roster_read(struct cluster *c);
/* The same in two steps. The caller frees the group. */
struct consensus_status *roster_group(struct cluster *c);
json_t *roster_of(struct cluster *c, const struct consensus_status *st,
                  const struct hosts *records);

#endif
