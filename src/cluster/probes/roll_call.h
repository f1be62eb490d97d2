/* A report stays fresh for seconds after its host has died. So before the leader says that a host
 * may go, it pings the hosts that it counts on, and waits for their next answer to a heartbeat.
 * Private to cluster/; control loop. */
#ifndef CLUSTER_PROBES_ROLL_CALL_H
#define CLUSTER_PROBES_ROLL_CALL_H

#include "cluster/internal.h"

/* Calls @then when all have answered or failed to. It fails @op if this host stops leading. */
void roll_call_hosts(struct cluster_op *op, void (*then)(struct cluster_op *op));
/* Whether @host has not reported since a roll call that it missed. */
bool roll_call_missed(struct cluster *c, uint64_t host);
/* Leader: whether @host has answered no heartbeat since the last roll call began, or lately. */
bool roll_call_unheard(struct cluster *c, uint64_t host);
/* Asks the other hosts while no leader does. roll_call_missed has the outcome a moment later. */
void roll_call_without_quorum(struct cluster *c);
/* Whether @host has just answered such a call, at its data port. */
bool roll_call_answered(struct cluster *c, uint64_t host);

struct roll_calls *roll_calls_new(void); /* release it with free() */

#endif
