/* What the rule for one image (plan_image.c) needs to keep a series together.
 *
 * The images of a series are met one by one, in any order. The first one that the second round
 * meets *leads*: only it may move a replica to even the hosts out, and the loads then change by the
 * whole series. The others follow, because in a rebalance each leaves a host that has few of them
 * for one that has more. The same gathers those that an outage has scattered.
 *
 * @s may be NULL unless a function has a plan. Hosts are indexes in the plan. */
#ifndef CLUSTER_PLACEMENT_PLAN_SERIES_H
#define CLUSTER_PLACEMENT_PLAN_SERIES_H

#include "cluster/placement/plan.h"
#include "cluster/placement/series.h"

/* The second round has met an image of @s. Returns whether it leads. */
bool plan_series_meet(struct series *s);
/* What all of @s costs on a host that has nothing of it. */
struct space_cost plan_series_cost(const struct plan *p, const struct series *s, int host);
/* Whether the load of @host has got all of @s in this round. */
bool plan_series_is_paid(struct series *s, int host);
/* An image of @s gets a replica on @host. If it is the first there, it has paid for all. */
void plan_series_add(struct series *s, int host);
/* An image leaves @host. Returns whether it still counts in that host's load. */
bool plan_series_remove(struct series *s, int host);
/* The leader, which weighs @weight, has moved. The others will follow it. */
void plan_series_move(struct plan *p, struct series *s, int from, int to, int64_t weight);

/* Whether fewer images of @s stay on host @a than on host @b. No two hosts are equal in this. */
bool plan_series_is_fewer(struct series *s, int a, int b);
/* Whether a replica should move: with @leads to even the hosts out, and otherwise to follow. */
bool plan_series_is_better(const struct plan *p, struct series *s, int from, int to, bool leads);

#endif
