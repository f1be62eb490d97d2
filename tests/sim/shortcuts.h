/* Half of a run's time would go into malloc and into parsing JSON. So the simulator has faster ways
 * to the same results. The second run of `--twice` does without them, and must be the same. */
#ifndef TESSERA_TESTS_SIM_SHORTCUTS_H
#define TESSERA_TESTS_SIM_SHORTCUTS_H

#include <stdbool.h>

extern bool shortcuts_off;

#endif
