/* The promise of docs/guarantees.md that a half-broken host is never worse than a dead one. While a
 * quorum can commit, stock clients at the virtual IP must be served again in time, and stay so.
 * Only what they get counts, so a status that truthfully says no does not pass. */
#ifndef TESSERA_TESTS_SIM_PROMISE_H
#define TESSERA_TESTS_SIM_PROMISE_H

#include "story.h"

enum { PROMISE_FIREWALL_MS = 60000, PROMISE_ANY_FAULT_MS = 90000 };

struct promise {
    uint64_t struck_ms, limit_ms;
    char image[UUID_TEXT + 1]; /* from before the fault, with a replica on at least two hosts */
    /* Clients go on until after the limit, even if they are served long before it. */
    bool outlasts_limit;
    /* No client comes before the limit, so the hosts have only their own probes as evidence. */
    bool idle;
};

/* promise.c */
void promise_prepare(struct world *w, struct promise *p); /* right before the fault */
void promise_check(struct world *w, const struct promise *p);

/* stories_promise.c: story number @at, or NULL behind the last one. */
const struct story *story_of_promise(size_t at);
const struct story *story_of_probe(size_t at); /* the same for stories_probes.c */

#endif
