/* The leader's part in events (events.c). Private to cluster/; control loop. */
#ifndef CLUSTER_EVENTS_H
#define CLUSTER_EVENTS_H

struct cluster;

struct events *events_new(void);       /* release it with free() */
void events_duty(struct cluster *c);   /* leader */
void events_forget(struct cluster *c); /* this host does not lead any more */

/* A leader that stops stores the noted events at once, because no other host may be left to do it.
 * cluster_close waits for that. */
void events_flush(struct cluster *c);

#endif
