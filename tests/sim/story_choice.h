/* Which stories the option --story means. */
#ifndef TESSERA_TESTS_SIM_STORY_CHOICE_H
#define TESSERA_TESTS_SIM_STORY_CHOICE_H

#include "story.h"

/* @wish is a name for story_find, or patterns like "outage/two/" and "move/", separated by commas.
 * A pattern means the stories with a slash in their names that contain it.
 * They take turns by the seed, from 1 on. NULL: none matches. */
const struct story *story_choose(const char *wish, uint64_t seed);
size_t story_matches(const char *wish); /* how many stories the patterns mean */

/* stories_moves.c and stories_start.c: story number @at, or NULL behind the last one. */
const struct story *story_of_move(size_t at);
const struct story *story_of_start(size_t at);

#endif
