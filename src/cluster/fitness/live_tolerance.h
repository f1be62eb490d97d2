/* The tolerance of the running cluster (tessera/cluster/tolerance.h) as this host sees it, and how
 * it is shown. Private to cluster/; control loop. */
#ifndef CLUSTER_FITNESS_LIVE_TOLERANCE_H
#define CLUSTER_FITNESS_LIVE_TOLERANCE_H

#include "tessera/cluster/tolerance.h"

/* It is valid until the next one is read, or the loop goes on. */
struct live_tolerance {
    struct tolerance t;
    bool counted; /* the images are known */
};

/* @hosts: as roster_read returns them. */
void live_tolerance_of(struct cluster *c, const json_t *hosts, struct live_tolerance *out);
/* The same with the hosts of now. It fails if their records cannot be read. */
__attribute__((warn_unused_result)) int live_tolerance_read(struct cluster *c,
                                                            struct live_tolerance *out);
/* Returns the names of a set of hosts, as a new reference. */
json_t *live_tolerance_names(const struct tolerance *t, uint64_t set);
/* Returns a new string that explains cost->unfit, or null. */
json_t *live_tolerance_unfit(const struct tolerance *t, const struct loss_cost *cost);
/* Returns the member `tolerance` of a status, as a new reference. */
json_t *live_tolerance_render(const struct live_tolerance *o);

#endif
