/* What kind of cluster a seed gets. If two choices were both taken from the seed's remainders, some
 * of their values would never meet. So each one is drawn from a hash of the seed and its own name,
 * and a new choice changes none of the others. */
#ifndef TESSERA_TESTS_SIM_CHOICES_H
#define TESSERA_TESTS_SIM_CHOICES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum sim_choice {
    CHOOSE_RUN,
    CHOOSE_LAYOUT,
    CHOOSE_ADDRESS,
    CHOOSE_PROJECTS, /* this and the next two are 0 or 1 */
    CHOOSE_COMPRESSION,
    CHOOSE_SHARING,
    CHOOSE_BUDGETS,
    CHOICES
};
enum sim_run {
    RUN_ORDINARY,    /* all that the cluster promises to survive */
    RUN_CRASHES,     /* only crashes and power cuts, which must leave no orphans */
    RUN_BLIND_SPOTS, /* blind_spots.c */
    RUN_KINDS
};
enum { LAYOUT_ONE, LAYOUT_TWO, LAYOUT_HOOK, LAYOUT_WITNESS, LAYOUT_THREE, LAYOUT_MORE };
enum { LAYOUTS_OF_PAIRS = 1 << LAYOUT_TWO | 1 << LAYOUT_HOOK };
enum { VIRTUAL_IP_UNUSED, VIRTUAL_IP_ON_ONE_NETWORK, VIRTUAL_IP_ON_OWN_NETWORK };
enum { BUDGETS_LEAST, BUDGETS_SMALL, BUDGETS_AMPLE };
enum { CHOICE_VALUES_MAX = LAYOUT_MORE + 1, CHOICES_TEXT = 160 };

struct choices {
    unsigned value[CHOICES];
};
/* What the command line has ruled out, with a bit for each value. */
struct choice_limits {
    unsigned excluded[CHOICES];
};
struct choice_pairs {
    uint64_t runs;
    bool met[CHOICES][CHOICE_VALUES_MAX][CHOICES][CHOICE_VALUES_MAX];
};

/* A number below @limit that depends only on the seed and @name. Lesser choices use it directly. */
unsigned choice_draw(uint64_t seed, const char *name, unsigned limit);

bool choices_are_possible(const struct choice_limits *limits);
struct choices choices_draw(uint64_t seed, const struct choice_limits *limits);
const char *choices_describe(const struct choices *choices, char text[CHOICES_TEXT]);

void choice_pairs_add(struct choice_pairs *pairs, const struct choices *choices);
/* Names each pair of values that never met, although the runs were too many for that to be chance.
 * With @all, any number of runs must have every possible pair. Returns whether none is missing. */
bool choice_pairs_check(const struct choice_pairs *pairs, const struct choice_limits *limits,
                        bool all);

#endif
