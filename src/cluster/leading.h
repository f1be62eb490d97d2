/* What keeps a leader from blaming others for its own absence. Private to cluster/; control loop.
 *
 * A leader may be stopped, stalled or suspended, and may have been replaced when it runs again. So
 * it measures silence and ages only in time during which it ran and led, and what it concludes from
 * them enters the log only in the term in which it concluded it. Evidence that a host is alive
 * (health_fresh) still ages by the real clock. */
#ifndef CLUSTER_LEADING_H
#define CLUSTER_LEADING_H

#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/send.h"

enum { LEADING_ROUND_MS = 250 }; /* the longest interval between two calls of leading_round */

struct leading *leading_new(void);     /* release it with free() */
void leading_begin(struct cluster *c); /* this host has just become the leader */
uint64_t leading_last_round_ms(struct cluster *c);
/* Notes that the leader runs. If the call is late, the delay is taken out of all measurements. */
void leading_round(struct cluster *c);
/* For how long this host has run and led in its present term. */
uint64_t leading_ms(struct cluster *c);
/* How much of that time has passed without a report from the host. */
uint64_t leading_silence_ms(struct cluster *c, const struct host_seen *s);
/* How much of that time has passed since @start_ms. A part that keeps such a starting point must
 * move it forward when leading_round tells it of a pause. */
uint64_t leading_since(struct cluster *c, uint64_t start_ms);

/* As cluster_submit, but the command is never passed on to a later leader (send.c). */
void cluster_submit_verdict(struct cluster *c, json_t *command, cluster_submit_cb cb, void *arg);

#endif
