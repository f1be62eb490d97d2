/* What the cluster's own reactions cost its clients. A transfer runs at the virtual IP, and
 * address.c fails the run if its host resets it or another host takes the address. */
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/members/pair.h"
#include "fault.h"
#include "story.h"
#include "strikes.h"

enum { LOOK_MS = 100, STEP_MS = 60000, EVENTS = 5, CELL_MS = 10000 };

static struct sim_host *holder_of(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (address_here(&w->hosts[n])) {
            return &w->hosts[n];
        }
    }
    return NULL;
}

static bool is_whole(struct world *w)
{
    return check_settled(w) && holder_of(w) != NULL && endpoint_on(holder_of(w)->endpoint) &&
           (!w->pair || (pair_in_step(w->hosts[1].cluster) && pair_in_step(w->hosts[2].cluster)));
}

static void come_to_rest(struct world *w)
{
    story_expect(w, world_wait(w, is_whole, LOOK_MS, STEP_MS));
    world_for(w, fault_between(w, 2000, 4000));
}

/* Gives the address to any host, and returns that. */
static struct sim_host *begin(struct world *w)
{
    struct sim_host *h = host_any(w);
    story_order(h, "setting.put", json_pack("{s:s,s:s}", "name", SURVIVOR_SETTING, "value", "yes"));
    come_to_rest(w);
    if (h != holder_of(w)) {
        story_order(h, "endpoint.move", json_pack("{s:s}", "host", h->name));
        come_to_rest(w);
    }
    return h;
}

static void cut_off(struct sim_host *h)
{
    for (unsigned n = 1; n <= h->w->host_count; n++) {
        net_cut(h->w, h->n, n, true);
        net_cut(h->w, n, h->n, true);
    }
}

static void changed(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err; /* it may time out */
}

/* Users make a change each second, and the address is never away for as long as after a crash. */
static void pass(struct world *w, uint64_t ms)
{
    json_auto_t *body = json_pack("{s:s}", "name", "meanwhile");
    uint64_t away_ms = 0;
    for (uint64_t at = 0; at < ms; at += LOOK_MS) {
        if (at % 1000 == 0 && host_runs(w->transfer_at)) {
            image_create(w->transfer_at->image, sim_caller(), body, NULL, changed, NULL);
        }
        world_for(w, LOOK_MS);
        away_ms = holder_of(w) == NULL ? away_ms + LOOK_MS : 0;
        story_expect(w, away_ms < CELL_MS);
    }
}

/* --- harmless events ------------------------------------------------------------------------ */

/* It is the host's link to the clients, to the other hosts, or to both. */
static void link_blinks(struct sim_host *h)
{
    uint64_t links = 1 + world_below(h->w, 3);
    h->link_down = (links & 1) != 0;
    if ((links & 2) != 0) {
        cut_off(h);
    }
    pass(h->w, fault_between(h->w, 500, 3000));
    h->link_down = false;
    net_heal(h->w);
}

static void machine_stands_still(struct sim_host *h)
{
    host_pause(h, fault_between(h->w, 500, 3000));
}

static void backup_freezes(struct sim_host *h)
{
    fault_freeze(h, fault_between(h->w, 1000, 6000));
}

static void san_pauses(struct sim_host *h)
{
    struct world *w = h->w;
    uint64_t ms = fault_between(w, 5000, 30000);
    for (unsigned n = 1; n <= w->host_count; n++) {
        fault_freeze(&w->hosts[n], ms);
    }
    pass(w, ms);
}

static void syncs_are_slow(struct sim_host *h)
{
    struct world *w = h->w;
    for (unsigned n = 1; n <= w->host_count; n++) {
        fault_sync_takes(&w->hosts[n], fault_between(w, 50, 900));
    }
    pass(w, 15000);
    for (unsigned n = 1; n <= w->host_count; n++) {
        fault_sync_takes(&w->hosts[n], 0);
    }
}

/* Two hosts with fencing cannot tell a longer break from a crash. */
static void storage_switch_reboots(struct sim_host *h)
{
    struct world *w = h->w;
    for (unsigned n = 1; n <= w->host_count; n++) {
        cut_off(&w->hosts[n]);
    }
    pass(w, fault_between(w, 1000, w->pair ? 11000 : 40000));
    net_heal(w);
}

static void other_host_crashes(struct sim_host *h)
{
    struct world *w = h->w;
    while (h == w->transfer_at) {
        h = host_any(w);
    }
    host_crash(h, SIM_FS_RANDOM);
    host_restart_after(h, fault_between(w, 500, 7000));
}

void story_harmless(struct world *w)
{
    static const struct {
        const char *name;
        void (*happen)(struct sim_host *h);
    } events[] = {{"a link blinks", link_blinks},
                  {"a machine stands still", machine_stands_still},
                  {"a backup freezes a disk", backup_freezes},
                  {"the SAN pauses", san_pauses},
                  {"syncs are slow", syncs_are_slow},
                  {"the storage switch reboots", storage_switch_reboots},
                  {"another host crashes", other_host_crashes}};
    w->transfer_at = begin(w);
    for (unsigned i = 0; i < EVENTS; i++) {
        come_to_rest(w);
        struct sim_host *targets[] = {w->transfer_at, host_leader(w), host_any(w)};
        struct sim_host *h = targets[world_below(w, array_len(targets))];
        size_t event = world_below(w, array_len(events));
        h = h != NULL ? h : w->transfer_at;
        world_note(w, "harmless: %s, at host %u", events[event].name, h->n);
        events[event].happen(h);
        pass(w, 8000);
    }
    come_to_rest(w);
    story_expect(w, pair_fence_calls(w) == 0);
}

/* --- loans and turns ------------------------------------------------------------------------ */

/* The holder gives the role back, and then the grant cannot commit for a long time. */
void story_late_grant(struct world *w)
{
    struct sim_host *old = begin(w);
    for (unsigned n = 1; n <= w->host_count; n++) {
        fault_freeze(&w->hosts[n], 20000);
    }
    (void)fault_order(old, "endpoint.move", json_object());
    w->transfer_at = old;
    world_for(w, CELL_MS);
    story_expect(w, endpoint_seen(old->endpoint) == ADDRESS_BORROWED);
    w->transfer_at = NULL;
    for (uint64_t ms = 0; ms < 20000; ms += 10) {
        world_for(w, 10);
        for (unsigned n = 1; n <= w->host_count; n++) {
            story_expect(w, w->hosts[n].ip_shared_ms == 0);
        }
    }
    story_expect(w, holder_of(w) != old && is_whole(w));
}

/* The last holder borrows the address. Then the others meet, and can only demand it. */
void story_last_holder(struct world *w)
{
    struct sim_host *old = begin(w);
    for (unsigned n = 1; n <= w->host_count; n++) {
        cut_off(&w->hosts[n]);
    }
    world_for(w, CELL_MS);
    story_expect(w, endpoint_seen(old->endpoint) == ADDRESS_BORROWED);
    net_heal(w);
    cut_off(old);
    world_for(w, CELL_MS + 2000);
    story_expect(w, !address_here(old) && holder_of(w) != NULL);
}

/* The link between two hosts breaks, and their hooks hang, so the turns go on. pair.c fails the run
 * if two calls overlap. In some runs the peer port returns just before the first turn. */
void story_fencing_turns(struct world *w)
{
    struct sim_host *h = begin(w);
    bool returns = world_below(w, 2) == 0;
    w->hooks_hang = true;
    cut_off(h);
    world_for(w, PAIR_FIRST_TURN_MS - 100);
    story_expect(w, pair_fence_calls(w) == 0);
    sim_peers_cut(w->peers, 1, 2, !returns);
    sim_peers_cut(w->peers, 2, 1, !returns);
    world_for(w, 3000);
    story_expect(w, pair_fence_calls(w) == (returns ? 0 : 1));
    world_for(w, 28000);
    story_expect(w, pair_fence_calls(w) == (returns ? 4 : 5));
}

/* As above, but the last messages of the leader arrive about a turn late. In every other run the
 * follower's still get through until then, so that the late ones include answers to its requests
 * for votes. Only the follower sees any of this, so its turns must stay where they are. */
void story_late_heartbeats(struct world *w)
{
    (void)begin(w);
    unsigned leader = host_leader(w)->n, follower = 3 - leader;
    uint64_t late_ms = fault_between(w, 5000, 9000);
    w->hooks_hang = true;
    net_hold(w, leader, follower, late_ms);
    net_cut(w, follower, leader, choice_draw(w->seed, "both ways", 2) == 0);
    world_for(w, 3000);
    net_cut(w, follower, leader, true);
    net_cut_silently(w, leader, follower);
    world_for(w, PAIR_FIRST_TURN_MS + 28000);
    story_expect(w, pair_fence_calls(w) >= 4); /* of five turns, the follower may skip one */
}

void story_one_hook(struct world *w)
{
    w->hooks = 1 << 2;
}

static bool second_has_taken_over(struct world *w)
{
    return host_leader(w) == &w->hosts[2] && w->hosts[2].lineage.count > 0;
}

static bool says_yes_to_clients(struct sim_host *h)
{
    json_auto_t *status = story_result(h, "status", json_object());
    const char *answer = json_str(json_obj(json_obj(status, "service"), "address"), "answer");
    story_expect(h->w, answer != NULL);
    return strcmp(answer, "yes") == 0;
}

/* The host with the only hook drops all three ports in both directions, and takes over. Its status
 * must not say yes until the firewall is open, and must say so afterwards. */
void story_takeover_behind_firewall(struct world *w)
{
    struct sim_host *h = &w->hosts[2];
    (void)begin(w);
    strike_firewall(h, FIREWALL_RULES_MAX);
    story_expect(w, world_wait(w, second_has_taken_over, LOOK_MS, STEP_MS));
    world_for(w, 5000);
    story_expect(w, !says_yes_to_clients(h));
    strike_firewall(h, 0);
    world_for(w, 5000);
    story_expect(w, says_yes_to_clients(h));
}
