/* Whether a host and the leader hear each other at the consensus port (hearing.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_PROBES_HEARING_H
#define CLUSTER_PROBES_HEARING_H

#include "cluster/health.h"

struct hearing *hearing_new(void);                      /* release it with free() */
void hearing_report(struct cluster *c, json_t *report); /* every host */
/* Leader: @s holds a report that has just come. Adds VERDICT_DEAF to it if that applies. */
void hearing_judge(struct cluster *c, struct host_seen *s);

/* These two go by the last answer alone. They find nothing against any host unless this one leads.
 */
/* Whether @host has missed so many heartbeats that nothing new should be entrusted to it. */
bool hearing_in_doubt(struct cluster *c, uint64_t host);
/* Whether @host has answered since that time and is not in doubt, or has said why it does not. */
bool hearing_confirmed(struct cluster *c, uint64_t host, uint64_t since_ms);

#endif
