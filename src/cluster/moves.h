/* The leader moves the admin endpoint or the leadership to a better host (moves.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_MOVES_H
#define CLUSTER_MOVES_H

#include "cluster/internal.h"

struct moves *moves_new(void);           /* release it with free() */
void moves_on_leader(struct cluster *c); /* this host has just become the leader */
void moves_duty(struct cluster *c);
/* Whether the silence of other hosts is probably this leader's own fault, so that it is about to
 * hand over. */
bool moves_is_cut_off(struct cluster *c);

#endif
