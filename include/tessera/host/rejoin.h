/* A host that has given up its log and store asks the cluster to take it back (rejoin.c). */
#ifndef TESSERA_HOST_REJOIN_H
#define TESSERA_HOST_REJOIN_H

#include "tessera/host.h"

bool rejoin_possible(const struct local_host *h); /* whether there is a host to ask */
/* Call it when damage_leads_to_rejoin, and run the control loop. @why: a sentence about the present
 * state, which is updated. @done: the files are ready, so restart the host. */
int rejoin_start(struct local_host *h, char *why, size_t why_size, void (*done)(void *arg),
                 void *arg);
void rejoin_stop(struct local_host *h); /* also if it was not started */

#endif
