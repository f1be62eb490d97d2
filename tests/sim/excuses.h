/* The excuses of a range of seeds, and the ceilings of those that excuse lost data or wrong bytes
 * (docs/internals/simulation.md#excuses). */
#ifndef TESSERA_TESTS_SIM_EXCUSES_H
#define TESSERA_TESTS_SIM_EXCUSES_H

#include <stdint.h>

#include "kinds.h"

struct excuse_totals {
    uint64_t runs, blind_runs; /* the first includes the second, which had blind spots */
    struct {
        uint64_t times, seeds, example;
    } of[EXCUSE_COUNT];
};

/* @times: how often each excuse applied in that seed. */
void excuses_add(struct excuse_totals *totals, uint64_t seed, bool has_blind_spots,
                 const uint64_t times[EXCUSE_COUNT]);
/* In how many of these seeds the excuse may apply on average, and at most. The ceiling is
 * UINT64_MAX if it has none. */
double excuses_expected(const struct excuse_totals *totals, enum sim_excuse excuse);
uint64_t excuses_ceiling(const struct excuse_totals *totals, enum sim_excuse excuse);
/* Prints the totals. False: one is above its ceiling. Those hold only for the @usual_faults. */
bool excuses_show(const struct excuse_totals *totals, bool usual_faults);

#endif
