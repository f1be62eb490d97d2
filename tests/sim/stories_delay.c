/* Where the virtual IP and the leadership are while hosts are slow. Host 1 is the holder. The names
 * are like "move/delay/witness/leader-300". */
#include <stdio.h>
#include <string.h>

#include "cluster/lease.h"
#include "delays.h"
#include "outage.h"
#include "reactions.h"
#include "tessera/model/warning_codes.h"
#include "visits.h"

enum { WATCH_MS = 30000, LAYOUTS = 4 };
enum { PAIRS = OUTAGE_TWO | OUTAGE_HOOK, TRIPLES = OUTAGE_WITNESS | OUTAGE_THREE };

enum outcome {
    NO_GAP,  /* host 1 has the address all the time, and a download there finishes */
    STAYS,   /* the same after a gap */
    MOVES,   /* another host gets the address */
    IS_TOLD, /* the address may be missing, and all hosts say so */
};

static const struct delay {
    const char *name;
    unsigned layouts;
    unsigned slow, leader; /* hosts; 0: all are slow */
    unsigned ms;
    enum outcome outcome;
    enum { GROWS, JUMPS, STARVES } how;
} delays[] = {
    {"leader", OUTAGE_ALL, 2, 2, 300, NO_GAP, GROWS},
    {"leader", TRIPLES, 2, 2, 700, STAYS, GROWS},
    {"leader", TRIPLES, 2, 2, 1500, STAYS, GROWS},
    {"holder", OUTAGE_ALL, 1, 2, 650, NO_GAP, GROWS},
    {"holder", TRIPLES, 1, 2, 900, NO_GAP, GROWS},
    {"holder", PAIRS, 1, 2, 1700, NO_GAP, GROWS},
    {"holder", TRIPLES, 1, 2, 1700, MOVES, GROWS},
    {"leading_holder", PAIRS, 1, 1, 650, NO_GAP, GROWS},
    {"leading_holder", TRIPLES, 1, 1, 650, STAYS, GROWS},
    {"leading_holder", TRIPLES, 1, 1, 1300, MOVES, GROWS},
    {"sudden_holder", OUTAGE_ALL, 1, 2, 650, STAYS, JUMPS},
    {"sudden_holder", PAIRS, 1, 2, 900, STAYS, JUMPS},
    {"third", TRIPLES, 3, 2, 1500, NO_GAP, GROWS},
    {"all", TRIPLES, 0, 2, 400, NO_GAP, GROWS},
    {"all", TRIPLES, 0, 2, 600, IS_TOLD, GROWS},
    {"all", TRIPLES, 0, 2, 900, IS_TOLD, GROWS},
    {"starved_holder", OUTAGE_ALL, 1, 2, 400, NO_GAP, STARVES},
    {"starved_holder", TRIPLES, 1, 2, 2200, MOVES, STARVES},
};

struct delay_story {
    struct story story;
    char name[80];
    const struct delay *delay;
};

/* A yes must be borne out for the next seconds. */
static void check_is_told(struct sim_host *h)
{
    json_auto_t *status = operator_ask(h, "status", NULL);
    const json_t *warnings = json_arr(status, "warnings");
    bool warns = false;
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *code = json_str_or(json_array_get(warnings, i), "code", "");
        warns = warns || strcmp(code, WARNING_VIRTUAL_IP_FAILS) == 0;
    }
    story_expect(h->w, warns);
    const json_t *address = json_obj(json_obj(status, "service"), "address");
    if (strcmp(json_str_or(address, "answer", ""), "yes") == 0) {
        delays_check_address(h->w, WATCH_MS / 3);
    }
}

static void check_outcome(struct world *w, const struct delay *d)
{
    if (d->outcome != NO_GAP) {
        world_for(w, WATCH_MS);
    }
    if (d->outcome == IS_TOLD) {
        for (unsigned n = 1; n <= w->host_count; n++) {
            check_is_told(&w->hosts[n]);
        }
    } else {
        delays_check_address(w, WATCH_MS);
        story_expect(w, (address_reached(w)->n != 1) == (d->outcome == MOVES));
    }
    story_expect(w, (lease_holder(w->hosts[2].cluster) != 1) == (d->outcome == MOVES));
    bool lead_moves = d->slow == d->leader && !w->pair;
    story_expect(w, (reactions_of_run()->times[RULE_LEADER_DELAYED] > 0) == lead_moves);
    story_expect(w, !lead_moves || host_leader(w) != &w->hosts[d->slow]);
    story_expect(w, pair_fence_calls(w) == 0);
}

static void tell(struct world *w)
{
    const struct delay *d = container_of(w->story, struct delay_story, story)->delay;
    struct sim_host *leader = &w->hosts[d->leader];
    outage_await_whole(w);
    char large[UUID_TEXT + 1];
    outage_upload(w, visit_start_slowly(w, VISIT_UPLOAD, NULL), large);
    story_settle(w);
    if (host_leader(w) != leader) {
        story_order(leader, "leader.transfer", json_pack("{s:s}", "host", leader->name));
    }
    struct visit *download =
        d->outcome != MOVES ? visit_start_slowly(w, VISIT_DOWNLOAD, large) : NULL;
    world_for(w, 2000);
    if (d->how == STARVES) {
        delays_starve(&w->hosts[d->slow], d->ms);
    } else if (d->how == JUMPS) {
        delays_set(&w->hosts[d->slow], d->ms);
    } else {
        delays_grow(w, d->slow != 0 ? &w->hosts[d->slow] : NULL, d->ms);
    }
    check_outcome(w, d);
    story_expect(w,
                 download == NULL || (download->state == VISIT_OPEN && visit_await(w, download)));
    if (d->ms <= 1000 && d->outcome != IS_TOLD) {
        story_expect(w, visit_await(w, visit_start(w, NULL, VISIT_UPLOAD, NULL)));
    }
}

const struct story *story_of_delay(size_t at)
{
    static struct delay_story all[LAYOUTS * array_len(delays)];
    for (size_t i = 0; i < array_len(all); i++) {
        const struct delay *d = &delays[i / LAYOUTS];
        unsigned layout = 1u << i % LAYOUTS;
        if ((d->layouts & layout) != 0 && at-- == 0) {
            struct delay_story *s = &all[i];
            *s = (struct delay_story){.story = outage_in_layout(layout, s->name, tell), .delay = d};
            (void)snprintf(s->name, sizeof(s->name), "move/delay/%s/%s-%u",
                           outage_layout_name(layout), d->name, d->ms);
            return &s->story;
        }
    }
    return NULL;
}
