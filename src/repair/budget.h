/* Whether a repair has room for the chunks that it lacks. Private to the replicator.
 *
 *   state     the room that other repairs leave is            the repair
 *   FITS      at least the high end of the cost               fetches
 *   REFUSED   less than the low end                           fails without fetching anything
 *   TRIAL     in between                                      fetches, and may give up
 *   WAITS     in between, and others are using some of it     asks again
 *
 * A trial has the room to itself, so that its failure says something about the image. It gives up
 * when the chunks so far show that the rest cannot fit. What a failed repair has learned keeps the
 * next attempt from filling the disk again with data that must then be collected. */
#ifndef REPAIR_BUDGET_H
#define REPAIR_BUDGET_H

#include "tessera/chunk.h"
#include "tessera/model/space.h"

enum { BUDGET_MORE_PART = 20 }; /* after a failed trial, the room must grow by this part */

/* What all repairs of a host share. */
struct budget_pool {
    struct stored_bytes claimed; /* how much they will still store */
    uint64_t trial_ms;           /* by then, the data of a failed trial is collected */
};

enum budget_state { BUDGET_WAITS, BUDGET_FITS, BUDGET_TRIAL, BUDGET_REFUSED };

/* The owner sets the first three members, and zeroes the others. */
struct budget {
    struct chunks *chunks;
    struct budget_pool *pool;
    bool stops_at_line;
    enum budget_state state;
    struct space_cost cost;
    struct plain_bytes missing, fetched;
    uint32_t fetched_count;
    struct stored_bytes room;  /* at the beginning */
    struct stored_bytes used;  /* by the fetched chunks, also by those that the disk has refused */
    struct stored_bytes kept;  /* by those that it has taken */
    struct stored_bytes claim; /* its part of pool->claimed */
};

/* How much a repair may still store on this host. */
struct stored_bytes budget_room(struct chunks *chunks, bool stops_at_line);
/* Chunks with so many @missing bytes are about to be fetched. It may be called again. */
enum budget_state budget_begin(struct budget *b, struct space_cost cost, struct plain_bytes missing,
                               uint64_t now_ms);
/* A chunk of this @size takes so much @room, and was @stored or found the disk full. Returns
 * TSR_ENOSPC if the repair must give up, and otherwise 0. */
int budget_spend(struct budget *b, struct plain_bytes size, struct stored_bytes room, bool stored);
/* Another repair has stored one of the missing chunks. */
void budget_skip(struct budget *b, struct plain_bytes size);
/* After TSR_ENOSPC: how much room the next attempt needs. @chunks_stay: those that were stored
 * belong to a replica that is here, and are not collected. */
struct space_cost budget_needs(const struct budget *b, bool chunks_stay);
/* The repair has ended with @status. */
void budget_end(struct budget *b, int status, uint64_t now_ms);

#endif
