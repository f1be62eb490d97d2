/* Clocks that are wrong, and the checks that they do no damage. */
#ifndef TESSERA_TESTS_SIM_CLOCKS_H
#define TESSERA_TESTS_SIM_CLOCKS_H

#include "world.h"

/* The id of a deleted image that no client knows. */
extern const char clocks_deleted_image[];

/* Appends commands that make records whose true end is days away: a link, a revocation, an old
 * token key, a join token and a deleted image. */
void clocks_plant(json_t *commands);
void clocks_check_housekeeping(struct sim_host *h); /* once a minute, while it leads */

/* Faults. Each returns whether it happened. */
bool clocks_jump(struct sim_host *h);
bool clocks_drift(struct sim_host *h);

void clocks_check(struct world *w); /* whenever the time has moved */
/* False, with the reason, while one wrong clock keeps the others from the true time. */
bool clocks_settled(struct world *w, char *why, size_t size);

#endif
