/* What the status tells the operator: the cause comes first, no running host is to be started, and
 * planned work is no warning. */
#include <string.h>

#include "cluster/members/pair.h"
#include "copies.h"
#include "fault.h"
#include "story.h"
#include "strikes.h"
#include "tessera/model/warning.h"

enum { LOOK_MS = 100, STEP_MS = 60 * 1000, NOTICED_MS = 3 * SIM_DOWN_MS };

static json_t *warnings_at(struct sim_host *h)
{
    json_auto_t *status = story_result(h, "status", json_object());
    return json_incref(json_arr(status, "warnings"));
}

/* NULL: there is none. */
static const json_t *find(const json_t *warnings, const char *code)
{
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (strcmp(json_str_or(json_array_get(warnings, i), "code", ""), code) == 0) {
            return json_array_get(warnings, i);
        }
    }
    return NULL;
}

static bool begins_with(const json_t *warnings, const char *code)
{
    return find(warnings, code) != NULL && find(warnings, code) == json_array_get(warnings, 0);
}

static bool says(const json_t *warning, const char *member, const char *words)
{
    return strstr(json_str_or(warning, member, ""), words) != NULL;
}

static bool any_says(const json_t *warnings, const char *member, const char *words)
{
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (says(json_array_get(warnings, i), member, words)) {
            return true;
        }
    }
    return false;
}

static bool both_in_step(struct world *w)
{
    return pair_in_step(w->hosts[1].cluster) && pair_in_step(w->hosts[2].cluster);
}

/* The virtual clock only advances towards an event, and a story may wait while no host runs. */
static void keep_time(void *w)
{
    fault_later(w, LOOK_MS, LOOK_MS, keep_time, w);
}

/* Returns either of two hosts. From now on, only the story starts hosts. */
static struct sim_host *begin_pair(struct world *w)
{
    w->hosts[1].off_until_ms = w->hosts[2].off_until_ms = UINT64_MAX;
    keep_time(w);
    story_expect(w, world_wait(w, both_in_step, LOOK_MS, STEP_MS));
    world_for(w, 1000);
    return &w->hosts[1 + world_below(w, 2)];
}

static void set_maintenance(struct sim_host *via, struct sim_host *h, bool on)
{
    story_order(via, "host.maintenance",
                json_pack("{s:s,s:b}", "host", h->name, "maintenance", on));
}

/* --- a lost address ------------------------------------------------------------------------- */

static const struct sim_host *without_address; /* a run is one process */

void story_warn_of_address(const struct sim_host *h, json_t *warnings)
{
    if (h == without_address) {
        warning_add_detail(warnings, (struct warning){.code = WARNING_ADDRESS_LOST,
                                                      .host = h->name,
                                                      .detail = "it no longer has its address"});
    }
}

/* The host sees all others as down. They cannot know its cause, and keep their usual advice. */
void story_lost_address(struct world *w)
{
    struct sim_host *h = w->pair ? begin_pair(w) : host_any(w);
    without_address = h;
    for (unsigned n = 1; n <= w->host_count; n++) {
        net_cut(w, h->n, n, true);
        net_cut(w, n, h->n, true);
    }
    world_for(w, NOTICED_MS);
    json_auto_t *own = warnings_at(h), *others = warnings_at(&w->hosts[h->n % w->host_count + 1]);
    story_expect(w, begins_with(own, WARNING_ADDRESS_LOST));
    story_expect(w, says(find(own, WARNING_HOST_DOWN), "remedy", WARNING_ADDRESS_LOST));
    story_expect(w, !any_says(own, "remedy", "Start"));
    story_expect(w, says(find(own, WARNING_NO_QUORUM), "remedy", w->pair ? "takeover" : "recover"));
    story_expect(w, begins_with(others, WARNING_HOST_DOWN));
    story_expect(w, says(find(others, WARNING_HOST_DOWN), "remedy", "Start"));
}

/* --- two hosts ------------------------------------------------------------------------------ */

/* One host has given its vote away for a maintenance, and then the only voter dies. */
void story_survivor_without_vote(struct world *w)
{
    struct sim_host *h = begin_pair(w), *voter = &w->hosts[3 - h->n];
    set_maintenance(voter, h, true);
    world_for(w, NOTICED_MS);
    json_auto_t *before = warnings_at(h);
    story_expect(w, says(find(before, WARNING_ONE_VOTER), "remedy", "End its maintenance"));
    story_expect(w, !any_says(before, "remedy", "Start"));

    host_crash(voter, SIM_FS_KILL);
    world_for(w, NOTICED_MS);
    json_auto_t *after = warnings_at(h);
    story_expect(w, begins_with(after, WARNING_HOST_DOWN));
    story_expect(w, says(find(after, WARNING_NO_QUORUM), "remedy", "takeover --accept-loss"));
    story_expect(w, says(find(after, WARNING_ONE_VOTER), "remedy", "Restore the quorum first"));
}

static void take_over(struct sim_host *h)
{
    h->off_until_ms = 0; /* a takeover restarts its process */
    world_for(h->w, NOTICED_MS);
    story_expect(h->w, fault_order(h, "takeover", json_pack("{s:b}", "accept_loss", true)));
    world_for(h->w, NOTICED_MS);
    story_expect(h->w, h->up && h->lineage.count == 1);
}

/* Each host takes over while the other one is off, and then they meet. */
void story_split_comes_first(struct world *w)
{
    struct sim_host *first = begin_pair(w), *second = &w->hosts[3 - first->n];
    w->rolled_back = w->two_histories = true; /* so the checks expect no single history */
    host_crash(second, SIM_FS_KILL);
    take_over(first);
    host_crash(first, SIM_FS_KILL);
    host_start(second);
    take_over(second);
    host_start(first);
    world_for(w, 2 * NOTICED_MS);
    for (unsigned n = 1; n <= 2; n++) {
        json_auto_t *warnings = warnings_at(&w->hosts[n]);
        story_expect(w, begins_with(warnings, WARNING_GENERATION_SPLIT));
        story_expect(w, says(find(warnings, WARNING_HOST_DOWN), "remedy", "Do not remove it"));
        story_expect(w, says(find(warnings, WARNING_NEW_GENERATION), "remedy", "SPLIT"));
        story_expect(w, !any_says(warnings, "remedy", "tart "));
    }
}

/* --- a rebalance ---------------------------------------------------------------------------- */

static bool is_rebalancing(struct sim_host *via)
{
    json_auto_t *status = story_result(via, "status", json_object());
    return find(json_arr(status, "notes"), "REBALANCE") != NULL;
}

/* Returns whether @target has reported replicas that it has yet to fetch. */
static bool expect_quiet(struct sim_host *via, const struct sim_host *target, uint64_t ms)
{
    bool fetches = false;
    for (uint64_t end_ms = world_ms(via->w) + ms; world_ms(via->w) < end_ms;) {
        json_auto_t *status = story_result(via, "status", json_object());
        const json_t *shown = json_array_get(json_arr(status, "hosts"), target->n - 1);
        fetches = fetches || json_int(json_obj(shown, "report"), "replicas_missing", 0) > 0;
        story_expect(via->w, find(json_arr(status, "warnings"), WARNING_REPLICAS_LOW) == NULL);
        world_for(via->w, LOOK_MS);
    }
    return fetches;
}

static void pause_rebalance(struct sim_host *via, const char *action)
{
    story_order(via, "job.change", json_pack("{s:s,s:s}", "id", "rebalance", "action", action));
}

/* A host has missed all uploads, and gets its share from a slow rebalance. That is paused, and in
 * some runs a host dies meanwhile, whose replicas are then repaired. */
void story_quiet_rebalance(struct world *w)
{
    struct sim_host *via = host_leader(w), *empty = story_follower(w);
    struct sim_host *third = &w->hosts[6 - via->n - empty->n];
    story_order(via, "setting.put", json_pack("{s:s,s:i}", "name", "replicas", "value", 2));
    set_maintenance(via, empty, true);
    world_for(w, 2000);
    story_upload(via, 12);
    world_for(w, 3000);
    json_auto_t *nothing = story_result(via, "rebalance.show", json_object());
    story_expect(w, json_int(nothing, "copies", -1) == 0);
    story_expect(w, any_says(json_arr(nothing, "left_out"), "text", "in maintenance"));

    set_maintenance(via, empty, false);
    world_for(w, 3000);
    json_auto_t *plan = story_result(via, "rebalance.show", json_object());
    story_expect(w, json_int(plan, "copies", 0) > 0);
    sim_pool_delay(empty->disk_pool, 300 * 1000, 300 * 1000);
    story_order(via, "rebalance.start", json_pack("{s:s}", "version", json_str(plan, "version")));
    story_expect(w, expect_quiet(via, empty, 2500) && is_rebalancing(via));
    json_auto_t *backlog = story_result(via, "backlog", json_object());
    story_expect(w, !json_bool(backlog, "at_rest", true));
    pause_rebalance(via, "pause");
    (void)expect_quiet(via, empty, 3000);
    pause_rebalance(via, "resume");

    if (world_below(w, 2) == 0) {
        host_crash(third, SIM_FS_KILL);
        bool warned = false;
        for (unsigned ms = 0; ms < STEP_MS && !warned; ms += LOOK_MS) {
            world_for(w, LOOK_MS);
            json_auto_t *warnings = warnings_at(via);
            warned = says(find(warnings, WARNING_REPLICAS_LOW), "text", "is still fetching");
        }
        story_expect(w, warned);
        return;
    }
    for (unsigned ms = 0; ms < 2 * STEP_MS && is_rebalancing(via); ms += 1000) {
        (void)expect_quiet(via, empty, 1000);
    }
    (void)expect_quiet(via, empty, 2000);
    story_expect(w, !is_rebalancing(via) && story_images_on(empty) > 0);
}

/* The most hosts that have the manifest of any one image on their disks. */
static int most_holders(struct world *w)
{
    json_auto_t *images = records_images(host_leader(w));
    int most = 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        const struct blob *manifest = content_blobs(record_content(json_array_get(images, i)))[0];
        int holders = 0;
        for (unsigned n = 1; n <= w->host_count; n++) {
            holders += copy_exists(&w->hosts[n], manifest);
        }
        most = holders > most ? holders : most;
    }
    return most;
}

static bool is_gathered(struct world *w)
{
    return host_leader(w) != NULL && most_holders(w) == w->replicas;
}

/* The same data is uploaded again while one of its hosts is away, so the images part. A rebalance
 * gathers them, in some runs although its leader dies. */
void story_rebalance_of_copies(struct world *w)
{
    struct sim_host *via = host_leader(w), *other = story_follower(w);
    story_upload(via, 5);
    w->originals = w->image_count;
    set_maintenance(via, via, true);
    world_for(w, 3000);
    story_upload(other, 10);
    set_maintenance(other, via, false);
    world_for(w, 3000);
    story_settle(w);
    story_expect(w, most_holders(w) > w->replicas);

    json_auto_t *plan = story_result(other, "rebalance.show", json_object());
    story_order(other, "rebalance.start", json_pack("{s:s}", "version", json_str(plan, "version")));
    if (world_below(w, 2) == 0) {
        world_for(w, world_below(w, 300));
        struct sim_host *leader = host_leader(w);
        host_crash(leader, SIM_FS_KILL);
        host_start(leader);
        world_for(w, 10000);
    }
    story_settle(w);
    story_expect(w, world_wait(w, is_gathered, LOOK_MS, STEP_MS));
}

/* A host whose system disk hangs learns of revocations only from the answers to its own reports.
 * If it cannot send any, it refuses users although it has a quorum, and its status must say so. */
void story_uninformed_host(struct world *w)
{
    struct sim_host *leader = host_leader(w), *hung = story_follower(w);
    story_upload(leader, 2);
    story_settle(w);
    strike_hang_system_disk(hung);
    net_firewall(w, SIM_PORT_DATA, hung->n, BLOCK_OUT);
    world_for(w, NOTICED_MS);
    story_expect(w, !check_status_agrees(w));
    mend_network(hung);
    mend_disks(hung);
    world_for(w, NOTICED_MS);
    story_settle(w);
    story_expect(w, check_status_agrees(w));
}
