/* The flaws that show only when the leader compares the hosts (verdicts.c). Private to cluster/;
 * control loop. */
#ifndef CLUSTER_FITNESS_VERDICTS_H
#define CLUSTER_FITNESS_VERDICTS_H

#include "cluster/internal.h"

struct host_seen;

struct verdicts *verdicts_new(void); /* release it with free() */
/* Every host: the reports now have the verdicts of the leader. */
void verdicts_remember(struct cluster *c);
/* Leader: @s holds the first report of that host in this term. */
void verdicts_inherit(struct cluster *c, struct host_seen *s);
void verdicts_duty(struct cluster *c);
/* The flaws of which the reports accuse @host now, even if they have not lasted yet. They take no
 * duty from it, but it should not get a new one. */
unsigned verdicts_suspicions(struct cluster *c, const struct hosts *records, uint64_t host);
/* For how long no other host has been able to send to @host; 0: one can, or that is unknown. */
uint64_t verdicts_closed_ms(struct cluster *c, uint64_t host);
/* How long ago Keystone last worked for @host. UINT64_MAX: its report does not say. */
uint64_t verdicts_keystone_age_ms(struct cluster *c, uint64_t host);

#endif
