/* Questions about all images, which the leader answers without changing anything: what would a
 * drain or a rebalance move, by the records? Private to cluster/; control loop.
 *
 * Call ask_start. @done runs once, from a later event, and can read the answer. */
#ifndef CLUSTER_PLACEMENT_SURVEY_H
#define CLUSTER_PLACEMENT_SURVEY_H

#include "cluster/placement/image_list.h"
#include "cluster/placement/overlap.h"
#include "cluster/placement/planner.h"

enum ask_kind {
    ASK_DRAIN, /* what would move if `host` left, or what is still to move since it is leaving */
    ASK_REBALANCE,
    ASK_JOBS, /* what all drains, the rebalance and repairs still have to copy */
};

struct ask {
    struct cluster *c;
    enum ask_kind kind;
    uint64_t host; /* 0: none */
    bool overlaps; /* ASK_DRAIN: other hosts have so many of the chunks that it may fit */
    void (*done)(struct ask *ask, int status);
    void *arg;
    /* the answer */
    /* how many images move or are concerned; how many replicas must be made */
    uint64_t images, copies;
    int64_t bytes;                 /* to be copied */
    uint64_t stuck;                /* images of the host that no other host can take */
    uint64_t without_room;         /* those of them for which only more room would help */
    int64_t stuck_bytes;           /* of the latter */
    struct image_list incomplete;  /* ASK_DRAIN: images of the host that are whole nowhere */
    struct image_list unseen;      /* or only on its failed disk, as far as anybody knows */
    struct overlap_images largest; /* of those that would move, if the drain has not begun */
    /* ASK_JOBS, by the index of the host that fetches: replicas that are lacking, and those that
     * only move */
    struct ask_part {
        uint64_t images;
        int64_t bytes;
        uint64_t sourceless; /* images of which no running host has a replica */
    } lacking[PLAN_HOSTS_MAX], moving[PLAN_HOSTS_MAX];
    /* ASK_JOBS, by the index of a host that is being drained: images that no other host can take */
    uint64_t untaken[PLAN_HOSTS_MAX];
    uint64_t roomless[PLAN_HOSTS_MAX]; /* those of them for which only more room would help */
    /* ASK_JOBS, in the same way: all images that it may still have, and those that are whole
     * nowhere */
    struct ask_left {
        uint64_t listed, incomplete;
        char first[UUID_TEXT + 1]; /* one of the incomplete ones */
    } left[PLAN_HOSTS_MAX];
    struct plan_walk walk;
    /* private */
    struct list link;
    uint64_t deadline_ms;
    json_t *lost;
    bool begun;   /* the hosts are known */
    bool invited; /* gets the answer to the question that is looked into */
};

struct surveys *surveys_new(struct cluster *c); /* release it with free() */
void ask_start(struct ask *ask);
/* Tells the caller of @op why there is no answer, after @done got the @status. */
void ask_fail(struct cluster_op *op, const struct ask *ask, int status);

#endif
