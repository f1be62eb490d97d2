/* A fault of the product may look like a case that an excuse covers, and then no seed fails. It
 * still shows in how many seeds need that excuse. So a range of seeds fails if that number is
 * higher than the known rate and chance explain. */
#include "excuses.h"

#include <stdio.h>

/* In so many of a thousand seeds the excuse may apply on average. Version 1.0.0 was measured with
 * 303 seeds that had blind spots, and 217 others. Each number is the highest rate that fits those
 * counts with 95 % confidence, so an excuse that never applied has {17, 13}. An excuse without a
 * row has no ceiling. */
static const struct rate {
    unsigned others, blind_spots;
} rates[EXCUSE_COUNT] = {
    [EXCUSE_late_damage] = {17, 13},
    [EXCUSE_stray_copy] = {17, 94},
    [EXCUSE_erased_upload] = {17, 48},
    [EXCUSE_no_manifest] = {17, 13},
    [EXCUSE_unseen_orphan] = {17, 13},
    [EXCUSE_old_record] = {17, 13},

    /* It is more frequent with --witness, where 4 of 80 seeds needed it. */
    [EXCUSE_staged_damage] = {100, 60},
    [EXCUSE_open_file] = {17, 13},

    /* It applies only in runs with blind spots. None of 120 needed it with version 2.2.0. */
    [EXCUSE_two_histories] = {0, 31},
};

void excuses_add(struct excuse_totals *totals, uint64_t seed, bool has_blind_spots,
                 const uint64_t times[EXCUSE_COUNT])
{
    totals->runs++;
    totals->blind_runs += has_blind_spots;
    for (unsigned i = 0; i < EXCUSE_COUNT; i++) {
        if (times[i] > 0) {
            totals->of[i].times += times[i];
            totals->of[i].seeds++;
            totals->of[i].example = seed;
        }
    }
}

double excuses_expected(const struct excuse_totals *totals, enum sim_excuse excuse)
{
    uint64_t others = totals->runs - totals->blind_runs;
    const struct rate *rate = &rates[excuse];
    return (double)(others * rate->others + totals->blind_runs * rate->blind_spots) / 1000;
}

/* Such a count varies by the square root of its mean. The ceiling is four times that above the
 * mean, and a little more because small counts have a longer tail. */
uint64_t excuses_ceiling(const struct excuse_totals *totals, enum sim_excuse excuse)
{
    double expected = excuses_expected(totals, excuse);
    uint64_t margin = 0;
    if (rates[excuse].blind_spots == 0) {
        return UINT64_MAX;
    }
    while ((double)(margin * margin) < 16 * expected) {
        margin++;
    }
    return (uint64_t)expected + margin + 2;
}

bool excuses_show(const struct excuse_totals *totals, bool usual_faults)
{
    bool good = true;
    for (enum sim_excuse i = 0; i < EXCUSE_COUNT; i++) {
        uint64_t ceiling = usual_faults ? excuses_ceiling(totals, i) : UINT64_MAX;
        printf("  excuse %-14s %6llu in %llu seeds", sim_excuse_names[i],
               (unsigned long long)totals->of[i].times, (unsigned long long)totals->of[i].seeds);
        if (totals->of[i].seeds > 0) {
            printf(", such as %llu", (unsigned long long)totals->of[i].example);
        }
        if (ceiling != UINT64_MAX) {
            printf(" (at most %llu seeds)", (unsigned long long)ceiling);
        }
        putchar('\n');
        if (totals->of[i].seeds > ceiling) {
            fprintf(stderr, "the excuse %s applies in too many seeds, and may hide a fault\n",
                    sim_excuse_names[i]);
            good = false;
        }
    }
    return good;
}
