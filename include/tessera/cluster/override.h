/* The operator's choice of a superseded host's side, and how the other side learns of it
 * (cluster/members/override.c). Thread: the control loop. */
#ifndef TESSERA_CLUSTER_OVERRIDE_H
#define TESSERA_CLUSTER_OVERRIDE_H

#include "tessera/cluster/generation.h"

/* Returns the command that records a choice against the generation with this @number, which @host
 * has begun. */
json_t *override_command(struct cluster *c, uint64_t host, uint64_t number);
/* Reads this side's newest choice. @out is all zeros if there is none, or after a failure. */
int override_read_choice(struct cluster *c, struct generation *out);
/* Returns the id of the host whose generation this side has last overridden, or 0. */
uint64_t override_last_host(struct cluster *c);
/* Asks @host for its generation if it was removed. Other hosts are asked when they miss a ping. */
void override_meet_removed(struct cluster *c, uint64_t host);
/* Like that, however long ago the removal was. Returns whether @host was removed. */
bool override_ask_if_removed(struct cluster *c, uint64_t host);

#endif
