/* Finds the images that this host cannot serve by itself: those of which its records list no
 * replica here, and those whose manifest or chunks are missing on its disk. Nothing is hashed.
 * Private to cluster/; control loop. */
#ifndef CLUSTER_MEMBERS_LACKING_H
#define CLUSTER_MEMBERS_LACKING_H

#include "cluster/holdings.h"
#include "cluster/placement/image_list.h"
#include "cluster/placement/plan_walk.h"
#include "tessera/meta/walk.h"

/* The caller zeroes it, keeps the service open, and does not free it before the callback. */
struct lacking_search {
    struct cluster *c;
    void (*done)(struct lacking_search *s, int status); /* an error: the records are unreadable */
    /* out */
    struct image_list lacking;
    uint64_t unchecked; /* recorded here, but the disk failed or the time for it was over */
    /* private */
    struct timer timer;
    uint64_t until_ms;
    struct meta_walk walk;
    size_t count, checked;
    int64_t from;
    struct plan_record page[HOLDINGS_MAX];
};
void lacking_search_start(struct lacking_search *s);

#endif
