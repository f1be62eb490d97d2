/* An acknowledged revocation is never ignored by a host that is in step. */
#ifndef TESSERA_TESTS_SIM_REVOCATIONS_H
#define TESSERA_TESTS_SIM_REVOCATIONS_H

#include "world.h"

void revocations_start(struct world *w); /* switches survivor_serves on */
/* @h has just told a client that @op on that image has succeeded. */
void revocations_acknowledged(struct sim_host *h, enum sim_op op, const char *image);

#endif
