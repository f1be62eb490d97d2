/* The events of a host that stops. Private to cluster/; control loop. */
#ifndef CLUSTER_EVENTS_H
#define CLUSTER_EVENTS_H

struct cluster;

/* A leader that stops stores the noted events at once, because no other host may be left to do it.
 * cluster_close waits for that. */
void events_flush(struct cluster *c);

#endif
