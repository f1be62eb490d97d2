/* Hosts work at both ends of the range of election_ms, with the rarest heartbeats that each value
 * allows. The names are like "timing/two/3000". */
#include "stories_timing.h"

#include <stdio.h>

#include "outage.h"
#include "strikes.h"
#include "tessera/consensus/timing.h"

enum { LOOK_MS = 100, QUIET_MS = 20000, PROMISE_MS = 10000 };

struct timing_story {
    struct story story;
    char name[80];
    void (*prepare_layout)(struct world *w); /* NULL for a single host */
    unsigned election_ms;
};

static void prepare(struct world *w)
{
    const struct timing_story *s = container_of(w->story, struct timing_story, story);
    if (s->prepare_layout != NULL) {
        s->prepare_layout(w);
    }
    w->election_ms = s->election_ms;
}

static bool all_are_ready(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct cluster_health health;
        cluster_health(w->hosts[n].cluster, &health);
        if (!health.ready || health.survivor) {
            return false;
        }
    }
    return true;
}

static void stays_ready(struct world *w)
{
    story_expect(w, world_wait(w, all_are_ready, LOOK_MS, QUIET_MS));
    for (uint64_t end_ms = world_ms(w) + QUIET_MS + 3 * w->election_ms; world_ms(w) < end_ms;) {
        world_for(w, LOOK_MS);
        story_expect(w, all_are_ready(w));
    }
}

static bool second_has_address(struct world *w)
{
    return address_reached(w) == &w->hosts[2];
}

/* A stall causes an election, which must not look like the loss of a host. A real loss must. */
static void pair_outlasts_an_election(struct world *w)
{
    uint64_t election_ms = timing_ms(TIMING_ELECTION, w->election_ms);
    outage_await_whole(w);
    stays_ready(w);
    host_pause(&w->hosts[2], 2 * w->election_ms + 1000);
    for (uint64_t end_ms = world_ms(w) + 3 * election_ms; world_ms(w) < end_ms;) {
        world_for(w, LOOK_MS);
        story_expect(w, address_reached(w) == &w->hosts[1]);
    }
    stays_ready(w);
    strike_unplug(&w->hosts[1]);
    /* A leader's last proof of its quorum may be dated one timeout after the loss. */
    uint64_t limit_ms = PROMISE_MS + w->election_ms + election_ms;
    story_expect(w, world_wait(w, second_has_address, LOOK_MS, limit_ms));
    story_expect(w, visit_await(w, visit_start(w, NULL, VISIT_LOGIN, NULL)));
}

const struct story *story_of_timing(size_t at)
{
    static const unsigned elections_ms[] = {50, 3000, 60000};
    static struct timing_story all[2 * array_len(elections_ms)];
    if (at >= array_len(all)) {
        return NULL;
    }
    struct timing_story *s = &all[at];
    bool alone = at % 2 == 0;
    s->story = alone ? (struct story){.name = s->name, .hosts = 1, .tell = stays_ready}
                     : outage_in_layout(OUTAGE_TWO, s->name, pair_outlasts_an_election);
    s->prepare_layout = s->story.prepare;
    s->story.prepare = prepare;
    s->election_ms = elections_ms[at / 2];
    (void)snprintf(s->name, sizeof(s->name), "timing/%s/%u", alone ? "one" : "two", s->election_ms);
    return &s->story;
}
