/* What hosts find wrong with themselves. Private to cluster/. */
#ifndef CLUSTER_STATUS_NOTICES_H
#define CLUSTER_STATUS_NOTICES_H

#include "tessera/cluster/host.h"

struct cluster;

void notices_report(struct cluster *c, json_t *report); /* every host */
/* Adds the notices of the other hosts, as rendered for a status, to its warnings. */
void notices_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);
/* Whether the host of @report has stopped its consensus, because its system disk takes no writes.
 */
bool notices_disk_failed(const struct host_report *report);

#endif
