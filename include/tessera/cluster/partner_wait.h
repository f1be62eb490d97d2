/* One of two hosts looks for the other one before it stops. Thread: the control loop. */
#ifndef TESSERA_CLUSTER_PARTNER_WAIT_H
#define TESSERA_CLUSTER_PARTNER_WAIT_H

struct cluster;
/* @cb runs when the other host works with this one, is known not to run, or has stayed silent for
 * five seconds. If there is nothing to wait for, it runs inside the call. */
void partner_wait_start(struct cluster *c, void (*cb)(void *arg), void *arg);

#endif
