/* The third host of an upload stores a frame without unpacking it, if its CRC is that of the frame
 * which the second host has proven. */
#include "story.h"

enum { DAMAGED_MIN = 6, UPLOADS_MAX = SIM_CLIENTS_MAX };

static uint64_t damaged_frames(struct world *w)
{
    struct sim_peers_stats stats;
    sim_peers_stats(w->peers, &stats);
    return stats.damaged;
}

void story_three_replicas(struct world *w)
{
    w->replicas = 3;
}

/* Frames are damaged between these two hosts. No host may ever have a bad file, which a later check
 * would have to find. */
void story_damaged_frames(struct world *w)
{
    unsigned uploads = 0;
    sim_peers_zstd(w->peers, true);
    sim_peers_damage_frames(w->peers, 1000);
    for (; uploads < UPLOADS_MAX && damaged_frames(w) < DAMAGED_MIN; uploads++) {
        story_upload(host_any(w), 1);
    }
    story_expect(w, damaged_frames(w) > 0);
    sim_peers_damage_frames(w->peers, 0);
    story_settle(w);
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct chunks_stats stats;
        chunks_stats(w->hosts[n].chunks, &stats);
        story_expect(w, stats.bad_count == 0);
        story_expect(w, story_images_on(&w->hosts[n]) == uploads);
    }
}
