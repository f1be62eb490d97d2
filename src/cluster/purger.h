/* The leader purges the deleted images whose delay has ended. Private to cluster/. */
#ifndef CLUSTER_PURGER_H
#define CLUSTER_PURGER_H

struct cluster;

struct purger *purger_new(void); /* free() ends it */
void purger_duty(struct cluster *c);

#endif
