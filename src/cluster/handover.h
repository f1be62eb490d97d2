/* The leader hands over to a host that is better suited (handover.c). Private to cluster/; control
 * loop. */
#ifndef CLUSTER_HANDOVER_H
#define CLUSTER_HANDOVER_H

#include "cluster/internal.h"
#include "cluster/members/voters.h"

struct handover *handover_new(void); /* release it with free() */
void handover_duty(struct cluster *c, const struct consensus_status *st,
                   const struct voters_member *members, size_t count, const struct hosts *hosts);
/* Whether the silence of other hosts is probably this leader's own fault, so that it is about to
 * hand over. */
bool handover_is_cut_off(struct cluster *c);

void handover_on_leader(struct cluster *c); /* this host has just become the leader */

#endif
