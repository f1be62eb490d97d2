/* Stories of a host that is busy, for the table in stories.c. */
#ifndef TESSERA_TESTS_SIM_STORIES_BUSY_H
#define TESSERA_TESTS_SIM_STORIES_BUSY_H

#include "story.h"

void story_busy_prepare(struct world *w);
void story_busy(struct world *w);

#endif
