/* What this host knows about itself and the quorum, for every thread (state.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_STATE_H
#define CLUSTER_STATE_H

#include "cluster/internal.h"

struct state *state_new(void); /* release it with free() */
/* Brings the answer of cluster_health up to date. */
void state_publish(struct cluster *c);
void state_publish_flaws(struct cluster *c); /* the same, only for its flaws */
/* As of the last state_publish: whether this host accepts changes, and when it last had proof of a
 * quorum (0: never). */
bool state_ready(struct cluster *c);
uint64_t state_contact_ms(struct cluster *c);

#endif
