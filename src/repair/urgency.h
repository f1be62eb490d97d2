/* The rule for urgency: in which order a host fetches the replicas that it lacks. Images with the
 * fewest good copies come first, and moves come last. Pure. Private to the replicator. */
#ifndef REPAIR_URGENCY_H
#define REPAIR_URGENCY_H

#include "tessera/repair/image_data.h"
#include "tessera/replica.h"

/* Lower ranks come first. An image that lacks a replica has the number of its good copies. */
enum {
    URGENCY_PIN = REPLICA_HOSTS_MAX + 1,
    URGENCY_DRAIN,
    URGENCY_MOVE, /* for a rebalance, or into another zone */
    URGENCY_RANKS,
};

/* What the rule must know about the cluster. */
struct urgency_facts {
    uint64_t self;
    unsigned replicas; /* 0: not known yet, so nothing counts as a move */
    unsigned write_replicas;
    struct image_hosts serving; /* neither down nor removed, and with a disk that can be read */
    struct image_hosts leaving; /* being drained */
};

struct urgency {
    unsigned rank;
    bool stops_at_line; /* tessera/repair/room.h */
};

/* @damaged: this host has had the replica, and may lack a part of it. */
struct urgency urgency_of(const struct urgency_facts *facts, const struct image_data *image,
                          bool damaged);

#endif
