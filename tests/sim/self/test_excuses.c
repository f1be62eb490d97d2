/* A range of seeds fails if lost data or wrong bytes are excused too often, but not by chance. */
#include "excuses.h"

#include "test.h"

const char *const sim_excuse_names[EXCUSE_COUNT] = {
#define X(name) #name,
    SIM_EXCUSES(X)
#undef X
};

static const enum sim_excuse of_data[] = {
    EXCUSE_late_damage,   EXCUSE_stray_copy,    EXCUSE_erased_upload,
    EXCUSE_no_manifest,   EXCUSE_unseen_orphan, EXCUSE_old_record,
    EXCUSE_staged_damage, EXCUSE_open_file,     EXCUSE_two_histories};

/* The first @excused seeds need the excuse, several times. Every fourth one has blind spots. */
static struct excuse_totals range_of(uint64_t seeds, enum sim_excuse excuse, uint64_t excused)
{
    struct excuse_totals totals = {0};
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        uint64_t times[EXCUSE_COUNT] = {0};
        times[excuse] = seed <= excused ? 5 : 0;
        excuses_add(&totals, seed, seed % 4 == 0, times);
    }
    return totals;
}

static void one_seed_above_a_ceiling_fails_the_range(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(of_data) / sizeof(of_data[0]); i++) {
        struct excuse_totals totals = range_of(100, of_data[i], 0);
        uint64_t ceiling = excuses_ceiling(&totals, of_data[i]);
        check(ceiling < 25);
        totals = range_of(100, of_data[i], ceiling);
        check(excuses_show(&totals, true));
        totals = range_of(100, of_data[i], ceiling + 1);
        check(!excuses_show(&totals, true));
    }
}

static void other_excuses_and_chosen_faults_have_no_ceiling(void **state)
{
    (void)state;
    struct excuse_totals totals = range_of(100, EXCUSE_partly, 100);
    check(excuses_show(&totals, true));
    totals = range_of(100, EXCUSE_late_damage, 100);
    check(excuses_show(&totals, false));
}

/* By Poisson's law, which spreads wider than the count of seeds does. */
static double chance_above(double expected, uint64_t ceiling)
{
    double term = 1, all = 0, above = 0;
    for (uint64_t count = 0; count < 2 * ceiling + 50; count++) {
        all += term;
        above += count > ceiling ? term : 0;
        term *= expected / (double)(count + 1);
    }
    return above / all;
}

static void chance_alone_hardly_ever_exceeds_a_ceiling(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(of_data) / sizeof(of_data[0]); i++) {
        for (uint64_t seeds = 1; seeds <= 2000; seeds += 1 + seeds / 10) {
            struct excuse_totals totals = range_of(seeds, of_data[i], 0);
            double expected = excuses_expected(&totals, of_data[i]);
            check(chance_above(expected, excuses_ceiling(&totals, of_data[i])) < 1e-4);
        }
    }
}

TEST_MAIN(cmocka_unit_test(one_seed_above_a_ceiling_fails_the_range),
          cmocka_unit_test(other_excuses_and_chosen_faults_have_no_ceiling),
          cmocka_unit_test(chance_alone_hardly_ever_exceeds_a_ceiling))
