/* Hosts that are slow and lose nothing: a link with a long queue, or a process that rarely runs. */
#ifndef TESSERA_TESTS_SIM_DELAYS_H
#define TESSERA_TESTS_SIM_DELAYS_H

#include "story.h"

/* Each round trip between @h and another host takes @ms longer. 0 ends that. */
void delays_set(struct sim_host *h, uint64_t ms);
/* The same as a queue fills, so that no heartbeat is missed. @h NULL: between all hosts. */
void delays_grow(struct world *w, struct sim_host *h, uint64_t ms);
/* From now on @h runs only for a moment after each @pause_ms. */
void delays_starve(struct sim_host *h, uint64_t pause_ms);
uint64_t delays_between(unsigned from, unsigned to); /* what a message takes longer, in ms */

/* Fails the run unless some host has the virtual IP throughout the next @ms. */
void delays_check_address(struct world *w, uint64_t ms);
/* The lasting fault: draws a delay for @h, checks the promises, and ends the delay. */
void delays_strike_and_check(struct sim_host *h);

/* stories_delay.c: story number @at, or NULL behind the last one.
 */
const struct story *story_of_delay(size_t at);

#endif
