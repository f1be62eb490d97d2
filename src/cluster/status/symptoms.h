/* Trouble that is not fatal, such as slow hosts and settings that differ (symptoms.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_STATUS_SYMPTOMS_H
#define CLUSTER_STATUS_SYMPTOMS_H

#include "cluster/internal.h"

struct symptoms *symptoms_new(void);           /* release it with free() */
void symptoms_watch_leader(struct cluster *c); /* notes a change of leader */
void symptoms_report(struct cluster *c, json_t *report);
void symptoms_note(struct cluster *c, const struct host_report *before, json_t *report);
void symptoms_duty(struct cluster *c);
void symptoms_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);
/* Compares two hosts' cluster_options.settings. Returns a new array of the names that differ. */
json_t *symptoms_differing_settings(json_t *a, json_t *b);

#endif
