/* One of two hosts is superseded when it knows that the other one has taken over from it
 * (cluster/members/superseded.c). Thread: the control loop. */
#ifndef TESSERA_CLUSTER_SUPERSEDED_H
#define TESSERA_CLUSTER_SUPERSEDED_H

#include "tessera/cluster/generation.h"

/* The host id of the only other member, if @fork can have taken it away from this host. Else 0. */
uint64_t superseded_partner(struct cluster *c, const struct generation *fork);
/* That member has begun @fork. This host gives up the admin endpoint, and stores that. */
void superseded_begin(struct cluster *c, const struct generation *fork);
bool superseded_now(struct cluster *c);
/* Adds GENERATION_SPLIT with the ways out, and returns it (borrowed). @heard says how the two sides
 * differ, or is NULL while the other one is silent. */
json_t *superseded_warn(struct cluster *c, json_t *warnings, const char *heard);

#endif
