/* Applies a plan to all images of the store, in slices, because the control loop has other things
 * to do. Private to cluster/.
 *
 * plan_walk_begin → plan_walk_step until it returns 0. */
#ifndef CLUSTER_PLACEMENT_PLAN_WALK_H
#define CLUSTER_PLACEMENT_PLAN_WALK_H

#include "cluster/placement/plan_record.h"
#include "cluster/placement/plan_unit.h"
#include "cluster/placement/series.h"
#include "tessera/meta.h"
#include "tessera/meta/walk.h"

/* Receives the result for an image. False: pause after it. */
typedef bool (*plan_each_fn)(void *arg, const struct plan_record *record,
                             const struct plan_change *change);

struct plan_walk {
    struct plan plan;
    bool second;                     /* round */
    bool needed;                     /* the first round found something to do */
    bool whole;                      /* run the second round anyway */
    const struct refusals *refusals; /* NULL, until the owner sets it after plan_walk_begin */
    bool has_series;                 /* `series` is complete, so the first round has begun */
    struct series_table series;
    struct plan_unit_table units; /* the first round finds them */
    struct meta_walk walk;
};

/* @w is zeroed, or was used before. */
void plan_walk_begin(struct plan_walk *w, const struct plan_host *hosts, size_t count,
                     unsigned replicas, unsigned least, bool balance);
/* Frees the memory of a walk, also of an unfinished one. */
void plan_walk_end(struct plan_walk *w);
/* Handles up to @max images. 0: the walk is complete; TSR_EAGAIN: there are more images; otherwise
 * an error of the store. If there is nothing to do, the second round, with its calls of @each, is
 * skipped. */
int plan_walk_step(struct plan_walk *w, struct meta *meta, size_t max, plan_each_fn each,
                   void *arg);

#endif
