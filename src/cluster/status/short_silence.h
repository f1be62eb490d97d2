/* The warning that suspect_ms or down_ms is too short for the reports (tessera/model/silence.h).
 * Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_SHORT_SILENCE_H
#define CLUSTER_STATUS_SHORT_SILENCE_H

#include "cluster/internal.h"

struct hosts;
struct tolerance;

/* Judges this host's own values. As a notice, it also reaches hosts whose files have other ones. */
void short_silence_warn(struct cluster *c, json_t *list);
/* If @list has that warning, makes it the cause for the hosts that seem to be down, but run. */
void short_silence_explain(struct cluster *c, const struct tolerance *t, const struct hosts *hosts,
                           json_t *list);

#endif
