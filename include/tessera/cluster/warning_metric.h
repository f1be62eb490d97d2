/* The warnings of a status as a metric, so that monitoring can raise an alert for each code. */
#ifndef TESSERA_CLUSTER_WARNING_METRIC_H
#define TESSERA_CLUSTER_WARNING_METRIC_H

#include "tessera/base/buf.h"
#include "tessera/base/json.h"

/* Appends how many warnings of each code @status has, as Prometheus text. @status is the result of
 * the method "status". Codes without a warning are shown as 0. Warnings that only another version
 * knows are counted as OTHER. The figures of its `tolerance` follow. Returns 0 or TSR_ENOMEM. */
int warning_metric_render(const json_t *status, struct buf *out);

#endif
