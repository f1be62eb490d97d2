/* Hosts that run and report, but cannot vote because a firewall drops their consensus port; and
 * planned work and slow disks, which must not be taken for faults. */
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/fitness/judge.h"
#include "cluster/members/pair.h"
#include "fault.h"
#include "story.h"

enum {
    LOOK_MS = 100,
    STEP_MS = 60000,
    FOUND_MS = 8000, /* by then the leader has found a deaf host, and told the others */
    CELL_MS = 10000, /* of docs/guarantees.md */
};

static struct sim_host *holder_of(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (address_here(&w->hosts[n]) && endpoint_on(w->hosts[n].endpoint)) {
            return &w->hosts[n];
        }
    }
    return NULL;
}

static bool is_whole(struct world *w)
{
    return check_settled(w) && holder_of(w) != NULL &&
           (!w->pair || (pair_in_step(w->hosts[1].cluster) && pair_in_step(w->hosts[2].cluster)));
}

static void come_to_rest(struct world *w)
{
    story_expect(w, world_wait(w, is_whole, LOOK_MS, STEP_MS));
    world_for(w, fault_between(w, 1000, 2000));
}

static json_t *naming(const struct sim_host *h)
{
    return json_pack("{s:s}", "host", h->name);
}

static void give_address(struct sim_host *h)
{
    come_to_rest(h->w);
    if (h != holder_of(h->w)) {
        story_order(h, "endpoint.move", naming(h));
        come_to_rest(h->w);
    }
}

static void set_maintenance(struct sim_host *via, const struct sim_host *h, bool on)
{
    story_order(via, "host.maintenance",
                json_pack("{s:s,s:b}", "host", h->name, "maintenance", on));
}

static void block_consensus(struct sim_host *h)
{
    unsigned directions = (unsigned)fault_between(h->w, BLOCK_IN, BLOCK_BOTH);
    world_note(h->w, "the consensus port of host %u is blocked, directions %u", h->n, directions);
    net_firewall(h->w, SIM_PORT_CONSENSUS, h->n, directions);
}

/* The host of three that is neither @a nor @b. */
static struct sim_host *third(const struct sim_host *a, const struct sim_host *b)
{
    return &a->w->hosts[1 + 2 + 3 - a->n - b->n];
}

static void answered(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    json_t **out = call->arg;
    (void)err;
    *out = status == 0 ? json_incref(result) : json_null();
}

/* The result of a call that must succeed, as a new reference. */
static json_t *result_of(struct sim_host *via, const char *method, json_t *args)
{
    json_t *result = NULL;
    struct cluster_call call = {
        .loop = via->worker, .method = method, .args = args, .cb = answered, .arg = &result};
    uint64_t end_ms = world_ms(via->w) + STEP_MS;
    cluster_call(via->cluster, &call);
    while (result == NULL && world_ms(via->w) < end_ms) {
        world_step(via->w);
    }
    story_expect(via->w, json_is_object(result));
    return result;
}

static bool says(struct sim_host *via, const char *method, const struct sim_host *h,
                 const char *field)
{
    json_auto_t *result = result_of(via, method, naming(h));
    return json_bool(result, field, false);
}

/* @about NULL: any warning with that code. Otherwise the one that calls that host deaf. */
static bool warns(struct sim_host *via, const char *code, const struct sim_host *about)
{
    json_auto_t *status = result_of(via, "status", NULL);
    const json_t *warnings = json_arr(status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *one = json_array_get(warnings, i);
        if (strcmp(json_str_or(one, "code", ""), code) == 0 &&
            (about == NULL || (strcmp(json_str_or(one, "host", ""), about->name) == 0 &&
                               strcmp(json_str_or(one, "reason", ""), "deaf") == 0))) {
            return true;
        }
    }
    return false;
}

static bool status_spares_any_host(struct sim_host *via)
{
    json_auto_t *status = result_of(via, "status", NULL);
    return json_bool(json_obj(status, "tolerance"), "any_host", false);
}

/* --- deaf hosts ----------------------------------------------------------------------------- */

/* The holder leads, follows, or has no vote. */
void story_deaf_holder(struct world *w)
{
    struct sim_host *candidates[] = {host_leader(w), story_follower(w), story_standby(w)};
    struct sim_host *deaf = candidates[world_below(w, array_len(candidates))];
    give_address(deaf);
    block_consensus(deaf);
    world_for(w, CELL_MS);
    struct sim_host *next = holder_of(w);
    story_expect(w, next != NULL && next != deaf && !address_here(deaf));
    w->transfer_at = next;
    story_upload(next, 1);
    story_expect(w, warns(next, "PORT_BLOCKED", deaf));
    story_expect(w, story_ask(next, "endpoint.move", naming(deaf)) != 0);
    net_unblock(w);
    come_to_rest(w);
    story_expect(w, !warns(next, "PORT_BLOCKED", deaf));
}

/* The operator may ask at any moment after the firewall has closed, and of a new leader too. */
void story_deaf_voter(struct world *w)
{
    come_to_rest(w);
    struct sim_host *leader = host_leader(w), *deaf = story_follower(w),
                    *other = third(leader, deaf);
    story_expect(w, says(leader, "host.stop_check", other, "ok") && status_spares_any_host(leader));
    block_consensus(deaf);
    world_for(w, LOOK_MS + world_below(w, 3000));
    story_expect(w, !says(leader, "host.stop_check", other, "ok"));
    story_expect(w, !says(leader, "host.drain.show", other, "majority"));
    story_order(leader, "leader.transfer", NULL);
    world_for(w, LOOK_MS);
    story_expect(w, host_leader(w) == other && !says(other, "host.stop_check", leader, "ok"));

    world_for(w, FOUND_MS);
    story_expect(w, warns(leader, "PORT_BLOCKED", deaf) && !status_spares_any_host(leader));
    story_expect(w, says(leader, "host.stop_check", deaf, "ok"));
    story_expect(w, story_ask(other, "leader.transfer", naming(deaf)) == TSR_EUNAVAILABLE);
    json_t *removal = json_pack("{s:s,s:b}", "host", leader->name, "force", 1);
    story_expect(w, story_ask(other, "host.remove", removal) == TSR_ECONFLICT);

    net_unblock(w);
    world_for(w, FOUND_MS);
    story_expect(w, says(leader, "host.stop_check", other, "ok") && status_spares_any_host(leader));
}

/* Both hear the leader, but they could not elect the next one. */
void story_followers_apart(struct world *w)
{
    come_to_rest(w);
    struct sim_host *leader = host_leader(w), *one = story_follower(w), *other = third(leader, one);
    net_block(w, SIM_PORT_CONSENSUS, one->n, other->n, true);
    world_for(w, CELL_MS);
    story_expect(w, !says(leader, "host.stop_check", leader, "ok") && !status_spares_any_host(one));
    story_expect(w, says(leader, "host.stop_check", one, "ok"));
}

/* Of two image hosts and a witness, one is deaf. The holder keeps the address in its maintenance if
 * that is the other image host, and gives it away if it is the witness. */
void story_maintenance_beside_a_deaf_host(struct world *w)
{
    struct sim_host *holder = host_leader(w), *other = story_follower(w);
    struct sim_host *witness = third(holder, other),
                    *deaf = world_below(w, 3) == 0 ? witness : other;
    give_address(holder);
    story_order(holder, "host.role",
                json_pack("{s:s,s:s}", "host", witness->name, "role", "witness"));
    block_consensus(deaf);
    world_for(w, 1100 + world_below(w, FOUND_MS));
    w->transfer_at = deaf == other ? holder : NULL;
    set_maintenance(holder, holder, true);
    world_for(w, 2 * CELL_MS);
    story_expect(w, holder_of(w) == (deaf == other ? holder : other));
    story_expect(w, !says(holder, "host.stop_check", holder, "ok"));

    w->transfer_at = NULL;
    net_unblock(w);
    world_for(w, FOUND_MS);
    story_expect(w, holder_of(w) == other);
}

/* --- slow disks and planned work -------------------------------------------------------------- */

static void changed(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err; /* it may time out */
}

/* Each sync of @slow takes one to three seconds, and users make a change each second. */
static void pass_slowly(struct sim_host *slow, uint64_t ms)
{
    struct world *w = slow->w;
    json_auto_t *body = json_pack("{s:s}", "name", "meanwhile");
    for (uint64_t at = 0; at < ms; at += LOOK_MS) {
        if (at % 1000 == 0) {
            fault_sync_takes(slow, fault_between(w, 1000, 3000));
            image_create(slow->image, sim_caller(), body, NULL, changed, NULL);
        }
        world_for(w, LOOK_MS);
        struct sim_host *leader = host_leader(w);
        story_expect(w, leader == NULL || (judge_flaws(leader->cluster, slow->n) & FLAW_DEAF) == 0);
    }
}

/* The address stays with or without a transfer, and also through an election. */
void story_slow_holder(struct world *w)
{
    struct sim_host *slow = world_below(w, 3) > 0 ? host_leader(w) : story_follower(w);
    give_address(slow);
    uint64_t changes = w->holder_changes;
    w->transfer_at = world_below(w, 3) > 0 ? slow : NULL;
    pass_slowly(slow, 30000);
    if (host_leader(w) != NULL && host_leader(w) != slow) {
        (void)fault_order(host_leader(w), "leader.transfer", naming(third(host_leader(w), slow)));
    }
    pass_slowly(slow, 15000);
    fault_sync_takes(slow, 0);
    come_to_rest(w);
    story_expect(w, holder_of(w) == slow && w->holder_changes == changes);
}

/* The wait outlasts a change of leader. The drain does not end before it. */
void story_drained_holder(struct world *w)
{
    struct sim_host *drained = host_any(w);
    give_address(drained);
    story_upload(drained, 2);
    w->transfer_at = drained;
    story_order(drained, "host.drain", naming(drained));
    world_for(w, CELL_MS);
    story_order(drained, "leader.transfer", NULL);
    world_for(w, CELL_MS);
    story_expect(w, says(drained, "host.drain.show", drained, "waits_for_transfers"));
    story_expect(w, !says(drained, "host.drain.show", drained, "may_stop"));

    w->transfer_at = NULL;
    world_for(w, 2000);
    story_expect(w, holder_of(w) != NULL && holder_of(w) != drained);
    story_expect(w, says(drained, "host.drain.show", drained, "empty"));
}

/* Each maintenance of one of two hosts moves the leadership. */
void story_maintenances_in_turn(struct world *w)
{
    for (unsigned i = 0; i < 5; i++) {
        come_to_rest(w);
        struct sim_host *h = host_leader(w), *other = &w->hosts[3 - h->n];
        set_maintenance(h, h, true);
        world_for(w, fault_between(w, 1500, 3000));
        story_expect(w, host_leader(w) == other);
        set_maintenance(other, h, false);
    }
    come_to_rest(w);
    story_expect(w, !warns(&w->hosts[1], "LEADER_FLAPPING", NULL));
    story_expect(w, !warns(&w->hosts[2], "LEADER_FLAPPING", NULL));
}
