/* Checks the transitions of a state machine. Its states are an enum with at most 32 values, which
 * index a table of their names and successors. */
#ifndef TESSERA_BASE_SM_H
#define TESSERA_BASE_SM_H

#include <stdint.h>

struct sm_state {
    const char *name;
    uint32_t next; /* SM_TO(a) | SM_TO(b) */
};

#define SM_TO(state) (UINT32_C(1) << (state))

/* Changes the variable @state to @to. Staying in a state is always allowed. A transition that the
 * table lacks is a bug, and fails like tsr_assert, with the names of both states. */
#define sm_move(table, state, to) (sm_check(table, state, to, __FILE__, __LINE__), (state) = (to))

void sm_check(const struct sm_state *table, unsigned from, unsigned to, const char *file, int line);

#endif
