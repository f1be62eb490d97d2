/* How often each rule of cluster/move_choice.c has fired. A rule that never does is not tested. */
#ifndef TESSERA_TESTS_SIM_REACTIONS_H
#define TESSERA_TESTS_SIM_REACTIONS_H

#include "cluster/move_choice.h"

struct reactions {
    uint64_t times[MOVE_RULES], runs[MOVE_RULES];
    struct move_choice last[MOVE_RULES]; /* its texts are constants, so they outlast a fork */
};

const struct reactions *reactions_of_run(void); /* of this process */
void reactions_add(struct reactions *sum, const struct reactions *run);
/* Prints them, and returns whether each rule has fired. */
bool reactions_show(const struct reactions *sum);

#endif
