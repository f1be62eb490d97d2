/* Replicas that this host lacks, and data that no host has (lost_data.c). Private to cluster/;
 * control loop. */
#ifndef CLUSTER_STATUS_LOST_DATA_H
#define CLUSTER_STATUS_LOST_DATA_H

#include "cluster/internal.h"

struct lost_data *lost_data_new(void);
void lost_data_free(struct lost_data *data);
void lost_report(struct cluster *c, json_t *report);
void lost_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);

#endif
