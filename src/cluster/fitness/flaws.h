/* Turns what is recorded and reported about a host into its flaws (flaws.c). Pure, and private to
 * cluster/. */
#ifndef CLUSTER_FITNESS_FLAWS_H
#define CLUSTER_FITNESS_FLAWS_H

#include "tessera/cluster/host.h"

enum { SYNC_SLOW_MS = 250 }; /* a log write that takes this long delays every change */

/* The `flaws` of a struct placement_host, as far as all hosts see them alike. @record may be NULL.
 */
unsigned flaws_reported(const struct host *record, const struct host_report *report);
/* All flaws of a host of a status. */
unsigned flaws_shown(const struct host *host);

#endif
