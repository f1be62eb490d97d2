/* The stories of stories_takeover.c, as rows of the table in stories.c. */
#ifndef TESSERA_TESTS_SIM_STORIES_TAKEOVER_H
#define TESSERA_TESTS_SIM_STORIES_TAKEOVER_H

#include "story.h"

void story_only_voter_rejoins(struct world *w);
void story_rejoins_after_routine(struct world *w);
void story_superseded_takes_over(struct world *w);
void story_superseded_stays(struct world *w);
void story_vote_outlasts_blink(struct world *w);
void story_missed_replacement(struct world *w);

/* clang-format off */
#define TAKEOVER_STORIES \
    {.name = "only_voter_rejoins", .tell = story_only_voter_rejoins, .hosts = 2, .virtual_ip = true}, \
    {.name = "rejoins_after_routine", .tell = story_rejoins_after_routine, .hosts = 2, .virtual_ip = true}, \
    {.name = "superseded_takes_over", .tell = story_superseded_takes_over, .hosts = 2, .virtual_ip = true}, \
    {.name = "superseded_stays", .tell = story_superseded_stays, .hosts = 2, .virtual_ip = true}, \
    {.name = "vote_outlasts_blink", .tell = story_vote_outlasts_blink, .hosts = 2, .virtual_ip = true}, \
    {.name = "missed_replacement", .tell = story_missed_replacement, .hosts = 4}
/* clang-format on */

#endif
