/* Hosts that cannot trust their log or store, and whether all stores agree (rejoin.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_MEMBERS_REJOIN_H
#define CLUSTER_MEMBERS_REJOIN_H

#include "cluster/health.h"

struct rejoin *rejoin_new(void); /* release it with free() */
void generation_op_meet(struct cluster_op *op);
void rejoin_op(struct cluster_op *op); /* a host that cannot trust its log asks to come back */
void rejoin_report(struct cluster *c, json_t *report);     /* this host's digest and damage */
void rejoin_heard(struct cluster *c, struct host_seen *s); /* leader: compares a report's digest */
/* leader: tells a host to rebuild if necessary */
void rejoin_answer(struct cluster *c, struct host_seen *s, json_t *answer);
void rejoin_answered(struct cluster *c, json_t *answer); /* others */
void rejoin_duty(struct cluster *c);                     /* leader */
/* Leader: its own store is damaged or outvoted, and it could be rebuilt if another host led. */
bool rejoin_needs_leader(struct cluster *c);

#endif
