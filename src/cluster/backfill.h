/* Adds `stored`, the bytes that a replica takes, to the records of sparse images that lack it.
 * These were activated by an older release, or before all hosts had reported the ability `ledger`.
 * Private to cluster/. */
#ifndef CLUSTER_BACKFILL_H
#define CLUSTER_BACKFILL_H

#include "tessera/cluster.h"

struct backfill *backfill_new(void); /* release it with free() */

/* Every host calls this every REPORT_EVERY_MS. */
void backfill_tick(struct cluster *c);

#endif
