/* What recent successes show about the four answers (evidence.c). Private to cluster/; control
 * loop. */
#ifndef CLUSTER_STATUS_EVIDENCE_H
#define CLUSTER_STATUS_EVIDENCE_H

#include "cluster/internal.h"
#include "cluster/status/service.h"

struct tolerance;

/* Fills facts->proven, and what the probes of disks have found. It reads the quorum and the address
 * from @facts. @hosts and @warnings are those of the status, and @needed hosts must store an
 * upload. */
void evidence_read(struct cluster *c, const struct hosts *hosts, const struct tolerance *t,
                   const json_t *warnings, size_t needed, struct service_facts *facts);
/* Warns if nothing shows that clients reach the holder of the virtual IP. */
void evidence_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);

#endif
