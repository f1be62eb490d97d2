/* Which hosts the warnings about the whole cluster concern. That is the evidence by which
 * model/warning_causes.h finds their causes. Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_WARNING_HOSTS_H
#define CLUSTER_STATUS_WARNING_HOSTS_H

#include "cluster/status/quorum.h"

/* Names the hosts of @set in the member `hosts` of @warning, unless there are none. */
void warning_hosts_set(json_t *warning, const struct tolerance *t, uint64_t set);
/* Adds `hosts` and `seen_by` to those warnings of @list that other folders have made without them.
 * @hosts are those of the status, and @records may be NULL. */
void warning_hosts_complete(struct cluster *c, enum quorum quorum, const struct tolerance *t,
                            const struct hosts *hosts, const struct hosts *records, json_t *list);

#endif
