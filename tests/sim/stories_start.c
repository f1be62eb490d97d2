/* The first start after a takeover, a rejoin or a join has to write. In these stories another
 * program fills the disk just before it, and the host must start all the same. */
#include "cluster/members/pair.h"
#include "story_choice.h"
#include "strikes.h"

enum { LOOK_MS = 50, STEP_MS = 60000 };

static bool both_in_step(struct world *w)
{
    return pair_in_step(w->hosts[1].cluster) && pair_in_step(w->hosts[2].cluster);
}

static bool awaits_first_start(struct sim_host *h)
{
    struct host_files files;
    return h->process == NULL && h->formed &&
           host_files_load_identity(h->raft_fs, "", &files, &(struct err){0}) == 0 &&
           (files.forking || files.fresh);
}

static void start_on_a_full_disk(struct sim_host *h)
{
    struct world *w = h->w;
    uint64_t end_ms = world_ms(w) + STEP_MS;
    while (!awaits_first_start(h)) {
        story_expect(w, world_ms(w) < end_ms);
        world_step(w);
    }
    strike_fill_system_disk(h);
    world_for(w, 2000);
    story_expect(w, h->up);
    mend_room(h);
}

static void full_after_takeover_and_rejoin(struct world *w)
{
    struct sim_host *survivor = host_any(w), *dead = &w->hosts[3 - survivor->n];
    story_expect(w, world_wait(w, both_in_step, LOOK_MS, STEP_MS));
    story_upload(survivor, 2);
    strike_power_off(dead);
    world_for(w, 4000);
    story_order(survivor, "takeover", json_object());
    start_on_a_full_disk(survivor);
    mend_process(dead);
    start_on_a_full_disk(dead);
    story_settle(w);
}

static void full_after_join(struct world *w)
{
    struct sim_host *h = story_follower(w);
    host_join_anew(h, true);
    start_on_a_full_disk(h);
    story_expect(w, world_wait(w, check_formed, LOOK_MS, STEP_MS));
}

#define START(function, ...)                                      \
    {                                                             \
        .name = "start/" #function, .tell = function, __VA_ARGS__ \
    }

const struct story *story_of_start(size_t at)
{
    static const struct story stories[] = {
        START(full_after_takeover_and_rejoin, .hosts = 2, .survivor = true),
        START(full_after_join, .hosts = 3),
    };
    return at < array_len(stories) ? &stories[at] : NULL;
}
