/* Lets the transfers at the virtual IP finish before this host stops. Thread: the control loop. */
#ifndef TESSERA_CLUSTER_FINISH_H
#define TESSERA_CLUSTER_FINISH_H

#include <stdbool.h>

struct cluster;

/* Call it before cluster_step_down: the host stays a full member meanwhile, and keeps the address.
 * @cb runs when no transfer runs there, or after drain_timeout_ms. It may run inside this call. */
void finish_before_stop(struct cluster *c, void (*cb)(void *arg), void *arg);
/* Writes a warning for each running transfer, because it is about to be cut. */
void finish_log_cut(bool virtual_ip_only);

#endif
