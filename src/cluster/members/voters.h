/* Decides who votes: the next step, from what is known about the hosts. Pure. */
#ifndef CLUSTER_MEMBERS_VOTERS_H
#define CLUSTER_MEMBERS_VOTERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/consensus.h"

enum { VOTERS_MAX = 5 };

struct voters_member {
    uint64_t id; /* its id in the consensus group */
    enum consensus_role role;
    bool self;     /* this host, which leads and decides */
    bool recorded; /* belongs to the cluster, under this incarnation */
    bool image;    /* stores images: not a witness */
    bool fresh;    /* reported lately */
    bool likely;   /* fresh, and not about to stop; or recorded as up, while the leader is too new
                    * to have heard from it */
    bool may_go_away; /* in maintenance or being drained */
    unsigned zone;    /* the same number for members of the same zone */
    bool lost;        /* silent for longer than repair_after */
};

enum voters_step { VOTERS_NOTHING, VOTERS_REMOVE, VOTERS_PROMOTE, VOTERS_DEMOTE };
struct voters_change {
    enum voters_step step;
    uint64_t id;
};

/* 1, 2 (with a warning, because neither may fail), 3, 3, 5, 5, ... */
unsigned voters_wanted(unsigned hosts);

/* The next change for a cluster of @hosts hosts. In this order:
 *   a member that is no longer recorded is removed;
 *   while voters are needed, a standby that answers is promoted, image hosts before witnesses;
 *   a lost voter loses its vote if a standby that answers can take it;
 *   if there are too many voters, one is demoted: lost or silent ones first, then witnesses;
 *   a standby is promoted if that spreads the votes over the zones more evenly.
 * Among equals, a vote goes to the zone with the fewest, and leaves the zone with the most.
 * The leader itself is never chosen. Same input, same output. */
struct voters_change voters_next(const struct voters_member *members, size_t count, unsigned hosts);

#endif
