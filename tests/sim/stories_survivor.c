/* Stories of two hosts in which a second thing happens while one of them is away. */
#include "cluster/members/pair.h"
#include "cluster/only_copies.h"
#include "fault.h"
#include "story.h"

enum { LOOK_MS = 50, STEP_MS = 60 * 1000, GAP_MS = 15000, LAST_RESORT_MS = 15000 };

static struct sim_host *other_of(const struct sim_host *h)
{
    return &h->w->hosts[3 - h->n];
}

static bool both_in_step(struct world *w)
{
    return pair_in_step(w->hosts[1].cluster) && pair_in_step(w->hosts[2].cluster);
}

/* The virtual clock only advances towards an event, and both hosts may be off. */
static void keep_time(void *w)
{
    fault_later(w, LOOK_MS, LOOK_MS, keep_time, w);
}

/* Returns either host. From now on, only the story starts hosts. */
static struct sim_host *begin(struct world *w)
{
    w->hosts[1].off_until_ms = w->hosts[2].off_until_ms = UINT64_MAX;
    keep_time(w);
    story_order(&w->hosts[1], "setting.put",
                json_pack("{s:s,s:s}", "name", SURVIVOR_SETTING, "value", "yes"));
    story_expect(w, world_wait(w, both_in_step, LOOK_MS, STEP_MS));
    world_for(w, 1000); /* the holder renews its lease while it is in step */
    return &w->hosts[1 + world_below(w, 2)];
}

static void stop(struct sim_host *h)
{
    pair_stop(h);
    for (unsigned waited = 0; h->up && waited < STEP_MS; waited += LOOK_MS) {
        world_for(h->w, LOOK_MS);
    }
    story_expect(h->w, !h->up);
}

enum gap { GAP_PAUSE, GAP_KILL, GAP_STOP, GAP_REBOOT };

static void interrupt(struct sim_host *h, enum gap gap, uint64_t ms)
{
    if (gap == GAP_PAUSE) {
        host_pause(h, ms);
    } else if (gap == GAP_STOP) {
        stop(h);
    } else {
        host_crash(h, gap == GAP_KILL ? SIM_FS_KILL : SIM_FS_KEEP);
    }
    world_for(h->w, ms);
    if (!h->up) {
        host_start(h);
    }
}

/* The survivor serves after each short gap, but is no longer in step. After a long gap or a reboot
 * it is only the last resort, and no further restart changes that. */
void story_survivor_gaps(struct world *w)
{
    struct sim_host *h = begin(w);
    host_crash(other_of(h), SIM_FS_RANDOM);
    world_for(w, 5000);
    for (unsigned i = 0; i < 4; i++) {
        interrupt(h, (enum gap)world_below(w, GAP_REBOOT), fault_between(w, 2100, GAP_MS - 300));
        world_for(w, 2000);
        story_expect(w, survivor_serves(h->cluster) && address_here(h));
        story_expect(w, !pair_in_step(h->cluster));
    }
    story_expect(w, story_ask(h, "takeover", json_object()) == TSR_ECONFLICT);

    enum gap last = (enum gap)world_below(w, GAP_REBOOT + 1);
    interrupt(h, last, last == GAP_REBOOT ? 1000 : GAP_MS + 1000);
    world_for(w, 100);
    story_expect(w, !survivor_serves(h->cluster));
    interrupt(h, GAP_KILL, 100);
    world_for(w, LAST_RESORT_MS - 500);
    story_expect(w, !survivor_serves(h->cluster) && !address_here(h));
    world_for(w, 5500);
    story_expect(w, !survivor_serves(h->cluster) && address_here(h));

    host_start(other_of(h));
    story_expect(w, world_wait(w, both_in_step, LOOK_MS, STEP_MS));
}

/* The hosts cannot talk. One is the holder or the survivor, and loses its link to the clients. The
 * other one has rebooted, borrows the address, and must yield when that link returns. */
void story_address_ranks(struct world *w)
{
    struct sim_host *higher = begin(w), *lower = other_of(higher);
    net_cut(w, 1, 2, true);
    net_cut(w, 2, 1, true);
    interrupt(lower, GAP_REBOOT, 1000);
    world_for(w, 2 * LAST_RESORT_MS);
    story_expect(w, address_here(higher) && !address_here(lower));

    higher->link_down = true;
    world_for(w, LAST_RESORT_MS + 6000);
    story_expect(w, address_here(lower));
    higher->link_down = false;
    world_for(w, 7000);
    story_expect(w, address_here(higher) && !address_here(lower));
}

/* The hosts cannot talk, so each is the survivor. They restart at the same moment, and both may
 * find the address free. Soon exactly one has it, and keeps it. */
void story_two_survivors(struct world *w)
{
    struct sim_host *one = begin(w), *other = other_of(one);
    net_cut(w, 1, 2, true);
    net_cut(w, 2, 1, true);
    world_for(w, 10000);
    host_crash(other, SIM_FS_KILL);
    interrupt(one, GAP_KILL, 5000);
    host_start(other);
    world_for(w, 8000);
    story_expect(w, survivor_serves(one->cluster) && survivor_serves(other->cluster));
    struct sim_host *keeper = address_here(one) ? one : other;
    for (unsigned waited = 0; waited < GAP_MS; waited += LOOK_MS) {
        story_expect(w, address_here(keeper) && !address_here(other_of(keeper)));
        world_for(w, LOOK_MS);
    }
}

static void note_end(void *ended)
{
    *(bool *)ended = true;
}

/* Images are uploaded while one host is away, and the other one is stopped as soon as it is back.
 * In every third run the disk of the host that has returned stands still. */
void story_only_copy(struct world *w)
{
    enum { IMAGES = 3, LIMIT_MS = 300 * 1000, STALL_MS = 15000 };
    struct sim_host *h = begin(w), *returning = other_of(h);
    bool stalls = choice_draw(w->seed, "stalls", 3) == 0, ended = false;
    stop(returning);
    story_upload(h, IMAGES);
    only_copies_wait(h->cluster, LIMIT_MS, note_end, &ended);
    story_expect(w, ended); /* nobody could fetch them */

    host_start(returning);
    uint64_t delay_us = stalls ? UINT64_C(1000) * LIMIT_MS : 300 * 1000;
    sim_pool_delay(returning->disk_pool, delay_us, delay_us);
    story_expect(w, world_wait(w, both_in_step, LOOK_MS, STEP_MS));
    uint64_t began_ms = world_ms(w);
    ended = false;
    only_copies_wait(h->cluster, LIMIT_MS, note_end, &ended);
    story_expect(w, !ended);
    if (!stalls) { /* a host that pauses only delays the work */
        host_pause(world_below(w, 2) == 0 ? h : returning, 3000);
    }
    while (!ended) {
        world_for(w, LOOK_MS);
    }
    story_expect(w, stalls ? world_ms(w) - began_ms <= 2 * STALL_MS
                           : story_images_on(returning) == story_images_on(h));
}

static bool both_are_ready(struct world *w)
{
    struct cluster_health first, second;
    cluster_health(w->hosts[1].cluster, &first);
    cluster_health(w->hosts[2].cluster, &second);
    return first.ready && second.ready;
}

/* A script restarts the hosts in turn, and stops each as soon as the other one calls itself ready.
 * That may be before its first report, when the last one still says that it stops. */
void story_restarts_in_turn(struct world *w)
{
    struct sim_host *h = begin(w);
    for (unsigned i = 0; i < 6; i++, h = other_of(h)) {
        stop(h);
        story_upload(other_of(h), 1);
        world_for(w, fault_between(w, 1, 2 * SIM_SUSPECT_MS));
        host_start(h);
        story_expect(w, world_wait(w, both_are_ready, 1, STEP_MS));
    }
}
