/* The last part of a run. Random faults are over within seconds, and any request may fail
 * meanwhile, so they cannot show whether the cluster copes with one. Here the cluster is at rest,
 * gets one fault that lasts, and is held to its promises. */
#ifndef TESSERA_TESTS_SIM_LASTING_H
#define TESSERA_TESTS_SIM_LASTING_H

#include "world.h"

/* lasting.c: afterwards the fault is mended, and the cluster has yet to come to rest. */
void lasting_run(struct world *w);
bool lasting_parse(const char *name, enum sim_lasting *out);

/* check_stop.c: if the cluster says that a host may stop, it still accepts changes without it. */
void check_approved_stop(struct world *w, const struct sim_host *victim); /* which may be NULL */
bool check_accepts_changes(struct world *w);

/* check_crowd.c: before that fault */
void check_crowd(struct world *w);

/* check_space.c */
/* Each image that lacks replicas gets them if a host has the space. @victim, if there is one, may
 * be unable to send or fetch any. */
void check_replicas_return(struct world *w, const struct sim_host *victim);
void check_shortage(struct world *w); /* uploads and repairs, while some hosts have little room */

/* advice.c: the operator does only what the warnings say, and that must bring the service back. */
void advice_follow(struct world *w);

#endif
