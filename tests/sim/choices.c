#include "choices.h"

#include <stdio.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"

/* A pair that is expected so often is missing by chance in one of 160,000 blocks of seeds. */
enum { EXPECTED_MEETINGS = 12 };

static const struct choice {
    const char *name;
    struct {
        const char *name;
        unsigned weight;
    } values[CHOICE_VALUES_MAX];
} table[CHOICES] = {
    [CHOOSE_RUN] = {"run", {{"ordinary", 14}, {"crashes", 2}, {"blind_spots", 5}}},
    [CHOOSE_LAYOUT] =
        {"layout",
         {{"one", 4}, {"two", 1}, {"hook", 1}, {"witness", 3}, {"three", 3}, {"more", 3}}},
    [CHOOSE_ADDRESS] = {"virtual_ip", {{"none", 1}, {"one_network", 1}, {"own_network", 1}}},
    [CHOOSE_PROJECTS] = {"projects", {{"one", 1}, {"five", 1}}},
    [CHOOSE_COMPRESSION] = {"compression", {{"off", 1}, {"on", 2}}},
    [CHOOSE_SHARING] = {"sharing", {{"off", 1}, {"on", 1}}},
    [CHOOSE_BUDGETS] = {"budgets", {{"least", 1}, {"small", 2}, {"ample", 1}}},
};

/* This is the only tie between two choices. A single host promises to survive nothing. Two hosts
 * have their own faults (pair.c), and need an operator after the loss of a log. */
static const unsigned unfit_layouts[RUN_KINDS] = {
    [RUN_ORDINARY] = 1 << LAYOUT_ONE,
    [RUN_CRASHES] = 1 << LAYOUT_ONE | LAYOUTS_OF_PAIRS,
    [RUN_BLIND_SPOTS] = LAYOUTS_OF_PAIRS,
};

/* --- drawing -------------------------------------------------------------------------------- */

unsigned choice_draw(uint64_t seed, const char *name, unsigned limit)
{
    char text[80];
    uint8_t hash[DIGEST_MAX];
    int size = snprintf(text, sizeof(text), "%llu %.50s", (unsigned long long)seed, name);
    tsr_assert(limit > 0);
    digest_of(DIGEST_SHA256, text, (size_t)size, hash);
    return ((unsigned)hash[0] << 16 | (unsigned)hash[1] << 8 | hash[2]) % limit;
}

/* @run only matters for the layout. */
static unsigned weight_of(const struct choice_limits *limits, enum sim_run run,
                          enum sim_choice choice, unsigned value)
{
    enum { ALL_LAYOUTS = (1 << CHOICE_VALUES_MAX) - 1 };
    unsigned excluded = limits->excluded[choice];
    if (choice == CHOOSE_LAYOUT) {
        excluded |= unfit_layouts[run];
    }
    if (choice == CHOOSE_RUN && value < RUN_KINDS &&
        (ALL_LAYOUTS & ~limits->excluded[CHOOSE_LAYOUT] & ~unfit_layouts[value]) == 0) {
        return 0;
    }
    return (excluded >> value & 1) != 0 ? 0 : table[choice].values[value].weight;
}

static unsigned total_weight(const struct choice_limits *limits, enum sim_run run,
                             enum sim_choice choice)
{
    unsigned sum = 0;
    for (unsigned value = 0; value < CHOICE_VALUES_MAX; value++) {
        sum += weight_of(limits, run, choice, value);
    }
    return sum;
}

bool choices_are_possible(const struct choice_limits *limits)
{
    return total_weight(limits, RUN_ORDINARY, CHOOSE_RUN) > 0;
}

struct choices choices_draw(uint64_t seed, const struct choice_limits *limits)
{
    struct choices drawn = {0};
    for (enum sim_choice choice = 0; choice < CHOICES; choice++) {
        enum sim_run run = drawn.value[CHOOSE_RUN];
        unsigned at = choice_draw(seed, table[choice].name, total_weight(limits, run, choice));
        unsigned value = 0;
        while (at >= weight_of(limits, run, choice, value)) {
            at -= weight_of(limits, run, choice, value++);
        }
        drawn.value[choice] = value;
    }
    return drawn;
}

const char *choices_describe(const struct choices *choices, char text[CHOICES_TEXT])
{
    size_t size = 0;
    for (enum sim_choice choice = 0; choice < CHOICES; choice++) {
        const struct choice *c = &table[choice];
        size += (size_t)snprintf(text + size, CHOICES_TEXT - size, "%s%s=%s", size > 0 ? " " : "",
                                 c->name, c->values[choices->value[choice]].name);
        tsr_assert(size < CHOICES_TEXT);
    }
    return text;
}

/* --- pairs ---------------------------------------------------------------------------------- */

void choice_pairs_add(struct choice_pairs *pairs, const struct choices *choices)
{
    pairs->runs++;
    for (enum sim_choice a = 0; a < CHOICES; a++) {
        for (enum sim_choice b = a + 1; b < CHOICES; b++) {
            pairs->met[a][choices->value[a]][b][choices->value[b]] = true;
        }
    }
}

static double chance_of(const struct choice_limits *limits, enum sim_run run,
                        enum sim_choice choice, unsigned value)
{
    unsigned weight = weight_of(limits, run, choice, value);
    return weight == 0 ? 0 : (double)weight / total_weight(limits, run, choice);
}

/* That a seed has value @i of choice @a, and value @k of the later choice @b. */
static double chance_of_pair(const struct choice_limits *limits, enum sim_choice a, unsigned i,
                             enum sim_choice b, unsigned k)
{
    double sum = 0;
    for (enum sim_run run = 0; run < RUN_KINDS; run++) {
        double first = a == CHOOSE_RUN ? (double)(run == i) : chance_of(limits, run, a, i);
        sum += chance_of(limits, run, CHOOSE_RUN, run) * first * chance_of(limits, run, b, k);
    }
    return sum;
}

bool choice_pairs_check(const struct choice_pairs *pairs, const struct choice_limits *limits,
                        bool all)
{
    unsigned possible = 0, met = 0, missing = 0;
    for (enum sim_choice a = 0; a < CHOICES; a++) {
        for (enum sim_choice b = a + 1; b < CHOICES; b++) {
            for (unsigned at = 0; at < CHOICE_VALUES_MAX * CHOICE_VALUES_MAX; at++) {
                unsigned i = at / CHOICE_VALUES_MAX, k = at % CHOICE_VALUES_MAX;
                double expected = (double)pairs->runs * chance_of_pair(limits, a, i, b, k);
                possible += expected > 0;
                met += pairs->met[a][i][b][k];
                if (!pairs->met[a][i][b][k] && expected > (all ? 0 : EXPECTED_MEETINGS)) {
                    (void)fprintf(stderr, "%s=%s never met %s=%s\n", table[a].name,
                                  table[a].values[i].name, table[b].name, table[b].values[k].name);
                    missing++;
                }
            }
        }
    }
    printf("  pairs of choices %4u of %u\n", met, possible);
    return missing == 0;
}
