/* Which hosts have lately failed to answer an upload of this host, so that the next uploads need
 * not wait as long for them. Thread: any. */
#ifndef TESSERA_CLUSTER_UNANSWERED_H
#define TESSERA_CLUSTER_UNANSWERED_H

#include <stdint.h>

struct cluster_load;

/* @ms: the monotonic time at which the host failed to answer, or 0 if it has answered. */
void cluster_unanswered_set(struct cluster_load *load, uint64_t host, uint64_t ms);
/* Returns that time, or 0 if it is not known. */
uint64_t cluster_unanswered_ms(struct cluster_load *load, uint64_t host);

#endif
