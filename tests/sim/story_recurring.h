/* One trouble that comes again and again, for the comparison with an earlier release
 * (docs/internals/comparison.md). The story's name says what happens:
 *
 *   recurring/LAYOUT/LEADER/TROUBLE/VICTIM/LENGTH/PERIOD/CLIENTS
 *   recurring/three/host2/stall/host1/2000/4500/busy
 *
 * Times are in milliseconds, and host 1 has the virtual IP at first. CLIENTS is `busy` if a long
 * download and a long upload run beside the short requests, and otherwise `idle`. */
#ifndef TESSERA_TESTS_SIM_STORY_RECURRING_H
#define TESSERA_TESTS_SIM_STORY_RECURRING_H

#include "story.h"

/* NULL if @name does not have that form. */
const struct story *story_recurring(const char *name);

#endif
