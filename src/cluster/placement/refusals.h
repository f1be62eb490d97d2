/* Which hosts have found no room for which data. Private to cluster/; control loop. */
#ifndef CLUSTER_PLACEMENT_REFUSALS_H
#define CLUSTER_PLACEMENT_REFUSALS_H

#include "cluster/placement/plan.h"
#include "tessera/base/json.h"

struct cluster;

struct refusals *refusals_new(void);
void refusals_free(struct refusals *r);
/* Gives @image the refusals of the data with this @manifest, which is in hexadecimal digits. They
 * are valid until the next change of @r. */
void refusals_find(const struct refusals *r, const char *manifest, struct plan_image *image);
/* Leader: takes those that the hosts report, and forgets those that do not hold any more. Returns
 * whether the plan may be another one now. */
bool refusals_duty(struct cluster *c);

/* Adds this host's own to its report. */
void refusals_report(struct cluster *c, json_t *report);

#endif
