/* The promise of promise.h under every firewall of one host: each of its three ports is open, or
 * dropped for connections to it, from it, or both. A story's name has the layout, the victim and
 * the rules, as in "promise/witness/other/api-in/data-both/consensus-open". The seed chooses who
 * leads, whether clients come before the limit, and whether the firewall keeps established
 * connections, of which one is then a long upload.
 *
 * The victims "full_holder" and "full_other" have two faults: their image disks are full, and their
 * firewall is in the network, where neither host can see whose it is. */
#include <stdio.h>

#include "lasting.h"
#include "outage.h"
#include "promise.h"
#include "strikes.h"
#include "visits.h"

enum { LOOK_MS = 500, MENDED_MS = 120000 };

static const struct target {
    unsigned layout, victim;
    bool is_full;
} targets[] = {
    {OUTAGE_TWO, 1, false},     {OUTAGE_TWO, 2, false},     {OUTAGE_HOOK, 1, false},
    {OUTAGE_HOOK, 2, false},    {OUTAGE_WITNESS, 1, false}, {OUTAGE_WITNESS, 2, false},
    {OUTAGE_WITNESS, 3, false}, {OUTAGE_THREE, 1, false},   {OUTAGE_THREE, 2, false},
    {OUTAGE_HOOK, 1, true},     {OUTAGE_HOOK, 2, true},
};

struct promise_story {
    struct story story;
    char name[80];
    unsigned victim, rules;
    bool is_full;
};

static void choose_leader(struct world *w)
{
    struct sim_host *h = &w->hosts[1 + world_below(w, hosts_storing(w))];
    if (host_leader(w) != h) {
        story_order(h, "leader.transfer", json_pack("{s:s}", "host", h->name));
    }
}

static void strike_full_behind_firewall(struct sim_host *h, unsigned rules)
{
    h->w->lasted = LASTING_images_full;
    strike_fill_image_disks(h);
    strike_firewall(h, rules);
    h->own_rules = 0;
}

static void tell(struct world *w)
{
    const struct promise_story *s = container_of(w->story, struct promise_story, story);
    struct promise promise = {.limit_ms = s->is_full ? PROMISE_ANY_FAULT_MS : PROMISE_FIREWALL_MS,
                              .outlasts_limit = true,
                              .idle = world_below(w, 3) == 0};
    outage_await_whole(w);
    choose_leader(w);
    promise_prepare(w, &promise);
    struct visit *upload = NULL;
    if (s->is_full) {
        strike_full_behind_firewall(&w->hosts[s->victim], s->rules);
    } else if (choice_draw(w->seed, "stateful firewall", 3) == 0) {
        upload = visit_start_slowly(w, VISIT_UPLOAD, NULL);
        strike_stateful_firewall(&w->hosts[s->victim], s->rules);
    } else {
        strike_firewall(&w->hosts[s->victim], s->rules);
    }

    /* Two voters lose their quorum with the consensus port. Only a takeover brings it back. */
    bool has_quorum = !w->pair || firewall_directions(s->rules, SIM_PORT_CONSENSUS) == 0;
    if (!has_quorum) {
        world_for(w, promise.limit_ms);
        has_quorum = check_accepts_changes(w);
    }
    if (has_quorum) {
        promise_check(w, &promise);
    }
    if (upload != NULL) {
        (void)visit_await(w, upload); /* a move may have cut it */
    }
    (void)check_status_agrees(w);
    if (has_quorum) {
        check_approved_stop(w, &w->hosts[s->victim]);
    }

    /* The images that were stored without the victim must get their replicas. */
    for (unsigned n = 1; n <= w->host_count; n++) {
        mend_ports(&w->hosts[n]);
        mend_room(&w->hosts[n]);
        mend_process(&w->hosts[n]);
    }
    w->promising = false;
    story_expect(w, world_wait(w, check_settled, LOOK_MS, MENDED_MS));
}

const struct story *story_of_promise(size_t at)
{
    static const char *const victims[] = {"", "holder", "other", "third"};
    static struct promise_story all[array_len(targets) * FIREWALL_RULES_MAX];
    char rules[FIREWALL_TEXT];
    if (at >= array_len(all)) {
        return NULL;
    }
    const struct target *target = &targets[at / FIREWALL_RULES_MAX];
    struct promise_story *s = &all[at];
    *s = (struct promise_story){.story = outage_in_layout(target->layout, s->name, tell),
                                .victim = target->victim,
                                .rules = 1 + (unsigned)(at % FIREWALL_RULES_MAX),
                                .is_full = target->is_full};
    (void)snprintf(s->name, sizeof(s->name), "promise/%s/%s%s/%s",
                   outage_layout_name(target->layout), s->is_full ? "full_" : "",
                   victims[s->victim], firewall_describe(s->rules, rules));
    return &s->story;
}
