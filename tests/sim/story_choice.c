#include "story_choice.h"

#include <string.h>

#include "outage.h"
#include "promise.h"
#include "stories_stall.h"
#include "stories_timing.h"
#include "story_recurring.h"

static bool is_meant(const struct story *story, const char *wish)
{
    for (const char *at = wish; *at != '\0';) {
        size_t size = strcspn(at, ",");
        if (size > 0 && memmem(story->name, strlen(story->name), at, size) != NULL) {
            return true;
        }
        at += size + (at[size] == ',');
    }
    return false;
}

/* Returns how many match, and sets *out to the one with number @wanted. */
static size_t walk(const char *wish, size_t wanted, const struct story **out)
{
    static const struct story *(*const lists[])(size_t at) = {
        outage_story,   story_of_move,  story_of_start, story_of_promise,
        story_of_probe, story_of_stall, story_of_timing};
    const struct story *story;
    size_t count = 0;
    for (size_t i = 0; story_find(wish, 0) == NULL && i < array_len(lists); i++) {
        for (size_t at = 0; (story = lists[i](at)) != NULL; at++) {
            if (is_meant(story, wish) && count++ == wanted) {
                *out = story;
            }
        }
    }
    return count;
}

size_t story_matches(const char *wish)
{
    const struct story *unused;
    return walk(wish, 0, &unused);
}

const struct story *story_choose(const char *wish, uint64_t seed)
{
    const struct story *story = story_find(wish, seed);
    size_t count = story_matches(wish);
    if (count > 0) {
        (void)walk(wish, (seed + count - 1) % count, &story);
    }
    return story != NULL ? story : story_recurring(wish);
}
