/* Stories about a host that checks its chunk index after a crash. */
#include "story.h"
#include "tessera/chunk/index_check.h"

/* A check has a dozen slices or more, so with this it lasts for seconds. */
enum { SLOW_DISK_US = 150 * 1000, FAST_DISK_US = 500 };

static void cut_power_and_start(struct sim_host *h)
{
    host_crash(h, SIM_FS_RANDOM);
    host_start(h);
    story_expect(h->w, h->up && chunks_checking(h->chunks));
}

/* The power fails again at some step of the check, several times, with uploads in between. */
void story_crash_during_index_check(struct world *w)
{
    struct sim_host *leader = host_leader(w), *h = story_follower(w);
    story_upload(leader, 3);
    story_settle(w);
    sim_pool_delay(h->disk_pool, SLOW_DISK_US, SLOW_DISK_US);
    for (unsigned round = 0; round < 3; round++) {
        cut_power_and_start(h);
        unsigned percent = (unsigned)world_below(w, 100);
        while (chunks_check_progress(h->chunks).percent < percent) {
            world_step(w);
        }
        story_expect(w, chunks_checking(h->chunks));
        cut_power_and_start(h);
        story_upload(leader, 1);
    }
    sim_pool_delay(h->disk_pool, FAST_DISK_US, FAST_DISK_US);
    story_settle(w);
    story_expect(w, !chunks_checking(h->chunks));
}
