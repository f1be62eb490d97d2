/* Images with one manifest, such as an original and its copies, are one *unit* of a plan. A host
 * stores their data once, and frees it only when the last of them has left. So the first image of a
 * unit on a host weighs all of the data, and the others nothing.
 *
 * Each image still has its own placement, and gives up a replica only when it is solid itself. But
 * one that needs a host prefers a host of its unit, and once a unit has its *goal*, its images
 * choose those hosts wherever they have a choice.
 *
 * Images part when identical uploads choose different hosts. Only a rebalance gathers them. Between
 * its two rounds, it reduces each unit to as many hosts as one of its images wants at most. The
 * second round moves the unit as if it were one image, and all of its images follow.
 *
 * Hosts are indexes in the plan. Pure. */
#ifndef CLUSTER_PLACEMENT_PLAN_UNIT_H
#define CLUSTER_PLACEMENT_PLAN_UNIT_H

#include "cluster/placement/plan.h"
#include "tessera/base/map.h"

/* What a walk has noted about a unit on one host. */
enum plan_unit_mark {
    UNIT_STAYS = 1 << 0,    /* the data is part of the host's load */
    UNIT_COMING = 1 << 1,   /* the first round has counted it as data that must be fetched */
    UNIT_RECORDED = 1 << 2, /* one of the records says that the host has the data */
    UNIT_GOAL = 1 << 3,
    UNIT_HELD = 1 << 4,     /* its bytes are counted as held by a leaving host, */
    UNIT_WANTING = 1 << 5,  /* as waiting for room, */
    UNIT_SURVEYED = 1 << 6, /* or in the answer to a question (survey.h) */
};

struct plan_unit {
    struct plan_unit *next;
    /* One of the images belongs to this series. The others then count as images of that series, and
     * the rest of this structure is not used. */
    struct series *series;
    int64_t size; /* as the first record says, because the others may be measured differently */
    struct space_data data;
    unsigned want;  /* the most replicas that one of the images wants; 0: none is counted yet */
    bool unsettled; /* one of the images is not solid */
    bool gathered;  /* a rebalance moves it as a whole */
    bool has_goal;
    uint8_t marks[PLAN_HOSTS_MAX];
};

/* A zeroed one is empty. */
struct plan_unit_table {
    struct map by_manifest;
    struct plan_unit *first, *last; /* in the order of the walk, so that plans are repeatable */
};

void plan_unit_clear(struct plan_unit_table *table);
struct plan_unit *plan_unit_find(const struct plan_unit_table *table, const char *manifest);
/* Returns the new unit of which @image is the first, or NULL without memory. */
struct plan_unit *plan_unit_add(struct plan_unit_table *table, const char *manifest,
                                const struct plan_image *image);

/* False if @unit is NULL. */
bool plan_unit_has(const struct plan_unit *unit, int host, enum plan_unit_mark mark);
/* Sets the mark, and returns whether it is new. An image without a unit is always the first. */
bool plan_unit_set(struct plan_unit *unit, int host, enum plan_unit_mark mark);
void plan_unit_unset(struct plan_unit *unit, int host, enum plan_unit_mark mark);

/* Call this after plan_counted. It counts the replicas that the units lack, gathers the units in a
 * rebalance, and corrects the hosts' targets. */
void plan_unit_counted(struct plan *p, const struct plan_unit_table *table);

#endif
