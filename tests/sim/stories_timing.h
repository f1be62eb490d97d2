#ifndef TESSERA_TESTS_SIM_STORIES_TIMING_H
#define TESSERA_TESTS_SIM_STORIES_TIMING_H

#include "story.h"

/* Story number @at, or NULL behind the last one. */
const struct story *story_of_timing(size_t at);

#endif
