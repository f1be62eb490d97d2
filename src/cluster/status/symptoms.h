/* Trouble that is not fatal, such as slow hosts and settings that differ (symptoms.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_STATUS_SYMPTOMS_H
#define CLUSTER_STATUS_SYMPTOMS_H

#include "cluster/internal.h"

enum { SYNC_SLOW_MS = 250 }; /* a log write that takes this long is slow: half an election */

struct symptoms *symptoms_new(void); /* release it with free() */
/* Whether the others say that this host no longer belongs to the cluster. */
bool symptoms_removed(const struct cluster *c);
void symptoms_publish(struct cluster *c, const struct consensus_status *st);
void symptoms_report(struct cluster *c, json_t *report);
uint64_t symptoms_ask(struct cluster *c);
void symptoms_answered(struct cluster *c, int status);
/* 0, TSR_EFORBIDDEN if @host left or its incarnation @raft_id (0: any) was replaced, or
 * TSR_EUNAVAILABLE if its record cannot be read. */
int symptoms_check_member(struct cluster *c, uint64_t host, uint64_t raft_id);
void symptoms_note(struct cluster *c, const struct host_report *before, json_t *report);
void symptoms_duty(struct cluster *c);
void symptoms_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);
/* Compares two hosts' cluster_options.settings. Returns a new array of the names that differ. */
json_t *symptoms_differing_settings(json_t *a, json_t *b);

#endif
