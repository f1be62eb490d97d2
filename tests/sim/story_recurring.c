/* This story judges nothing. It prints each harm that clients at the virtual IP suffer:
 *
 *   harm|KIND|BEGAN|ENDED|DETAIL
 *
 * The times are milliseconds since the first trouble. The troubles keep to the clock and draw
 * nothing, so all releases get the same ones.
 *
 * The comparison also compiles this file into the simulators of earlier releases, so it may only
 * use what those have, or get from their patch in earlier/. */
#include "story_recurring.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "delays.h"
#include "fault.h"
#include "outage.h"
#include "strikes.h"
#include "tessera/base/str.h"
#include "visits.h"

enum {
    LOOK_MS = 100,
    ARRIVAL_MS = 1000,
    BEFORE_MS = 4000, /* the hosts learn of the long transfers */
    TROUBLE_MS = 60000,
    AFTER_MS = 6000,
    /* While no machine has the address, a real client's kernel repeats its SYN. */
    CONNECT_MS = 10000,
    RECOVERY_MS = 60000,
    CLIENTS_MAX = 3 * (BEFORE_MS + TROUBLE_MS + AFTER_MS) / ARRIVAL_MS,
};

/* --- the troubles --------------------------------------------------------------------------- */

static struct plan {
    struct story story;
    char name[100];
    void (*prepare)(struct world *w); /* that of the layout */
    void (*trouble)(struct sim_host *victim, bool begins);
    unsigned leader, victim;
    int64_t length_ms, period_ms;
    bool busy;
} plan;

static void stall(struct sim_host *h, bool begins)
{
    if (begins && h->up) {
        host_pause(h, (uint64_t)plan.length_ms);
    }
}

static void start_unless_up(struct sim_host *h)
{
    if (!h->up) {
        mend_process(h);
    }
}

static void crash(struct sim_host *h, bool begins)
{
    if (begins) {
        h->off_until_ms = UINT64_MAX;
        host_crash(h, SIM_FS_KILL);
    } else {
        start_unless_up(h);
    }
}

static void power_cut(struct sim_host *h, bool begins)
{
    (begins ? strike_power_off : start_unless_up)(h);
}

static void stop(struct sim_host *h, bool begins)
{
    (begins ? pair_stop : start_unless_up)(h);
}

static void cut_off(struct sim_host *h, bool begins)
{
    (begins ? strike_cut_off : mend_network)(h);
}

static void client_link(struct sim_host *h, bool begins)
{
    (begins ? strike_cut_from_clients : mend_way_to_clients)(h);
}

static void slow_syncs(struct sim_host *h, bool begins)
{
    fault_sync_takes(h, begins ? 1500 : 0);
}

static void slow_link(struct sim_host *h, bool begins)
{
    delays_set(h, begins ? 400 : 0);
}

static void very_slow_link(struct sim_host *h, bool begins)
{
    delays_set(h, begins ? 1700 : 0);
}

static const struct {
    const char *name;
    void (*set)(struct sim_host *victim, bool begins);
} troubles[] = {{"stall", stall},
                {"crash", crash},
                {"power_cut", power_cut},
                {"stop", stop},
                {"cut_off", cut_off},
                {"client_link", client_link},
                {"slow_syncs", slow_syncs},
                {"slow_link", slow_link},
                {"very_slow_link", very_slow_link}};

static void follow_plan(struct world *w, int64_t ms)
{
    int64_t began_ms = ms - ms % plan.period_ms;
    bool fits = ms >= 0 && began_ms + plan.length_ms <= TROUBLE_MS;
    if (fits && (ms == began_ms || ms == began_ms + plan.length_ms)) {
        plan.trouble(&w->hosts[plan.victim], ms == began_ms);
    }
}

/* --- the clients ---------------------------------------------------------------------------- */

struct client {
    enum visit_kind kind;
    bool is_long, has_ended;
    int64_t began_ms;
    struct visit *visit; /* NULL while it waits for the address */
};

struct watch {
    struct world *w;
    uint64_t first_trouble_ms;
    char small[UUID_TEXT + 1], large[UUID_TEXT + 1];
    struct client clients[CLIENTS_MAX];
    size_t count;
    struct sim_host *holder;
    uint64_t fence_calls;
};

static int64_t now_ms(const struct watch *watch)
{
    return (int64_t)world_ms(watch->w) - (int64_t)watch->first_trouble_ms;
}

static void report(const struct watch *watch, const char *kind, int64_t began_ms,
                   const char *detail)
{
    printf("harm|%s|%lld|%lld|%s\n", kind, (long long)began_ms, (long long)now_ms(watch), detail);
    (void)fflush(stdout);
}

static void arrive(struct watch *watch, enum visit_kind kind, bool is_long)
{
    tsr_assert(watch->count < CLIENTS_MAX);
    watch->clients[watch->count++] =
        (struct client){.kind = kind, .is_long = is_long, .began_ms = now_ms(watch)};
}

static bool long_one_runs(const struct watch *watch, enum visit_kind kind)
{
    for (const struct client *c = watch->clients; c < watch->clients + watch->count; c++) {
        if (c->is_long && c->kind == kind && !c->has_ended) {
            return true;
        }
    }
    return false;
}

/* Short requests come by the clock, so all releases get equally many. */
static void new_clients(struct watch *watch, int64_t second)
{
    arrive(watch, second % 2 == 0 ? VISIT_DOWNLOAD : VISIT_UPLOAD, false);
    for (enum visit_kind kind = VISIT_DOWNLOAD; plan.busy && kind <= VISIT_UPLOAD; kind++) {
        if (!long_one_runs(watch, kind)) {
            arrive(watch, kind, true);
        }
    }
}

/* A long transfer that cannot begin does not count. The short requests already show that. */
static void report_failure(const struct watch *watch, const struct client *c)
{
    bool uploads = c->kind == VISIT_UPLOAD;
    if (!c->is_long) {
        report(watch, uploads ? "failed upload" : "failed download", c->began_ms, c->visit->why);
    } else if (c->visit->at > 0) {
        report(watch, uploads ? "cut upload" : "cut download", c->began_ms, c->visit->why);
    }
}

static void tend_client(struct watch *watch, struct client *c)
{
    struct world *w = watch->w;
    bool connects = address_reached(w) != NULL || now_ms(watch) - c->began_ms >= CONNECT_MS;
    if (c->visit == NULL && connects) {
        c->visit = c->is_long ? visit_start_slowly(w, c->kind, watch->large)
                              : visit_start(w, NULL, c->kind, watch->small);
    }
    c->has_ended = c->visit != NULL && c->visit->state != VISIT_OPEN;
    if (c->has_ended && c->visit->state == VISIT_FAILED) {
        report_failure(watch, c);
    }
}

/* Returns whether a client is still waiting. */
static bool look(struct watch *watch)
{
    struct sim_host *holder = address_reached(watch->w);
    if (holder != NULL && holder != watch->holder) {
        char detail[40];
        (void)snprintf(detail, sizeof(detail), "from host%u to host%u", watch->holder->n,
                       holder->n);
        report(watch, "move", now_ms(watch), detail);
        watch->holder = holder;
    }
    for (; watch->fence_calls < pair_fence_calls(watch->w); watch->fence_calls++) {
        report(watch, "fencing", now_ms(watch), "a host is switched off");
    }
    bool waiting = false;
    for (struct client *c = watch->clients; c < watch->clients + watch->count; c++) {
        if (!c->has_ended) {
            tend_client(watch, c);
        }
        waiting = waiting || !c->has_ended;
    }
    return waiting;
}

static void finish_clients(struct watch *watch)
{
    for (; look(watch); world_for(watch->w, LOOK_MS)) {
        for (struct client *c = watch->clients; c < watch->clients + watch->count; c++) {
            if (c->visit != NULL && c->visit->slow) {
                c->visit->slow = false;
                c->visit->moved_ms = world_ms(watch->w); /* its patience counts from here */
            }
        }
    }
}

/* --- afterwards ----------------------------------------------------------------------------- */

static bool upload_works(struct world *w)
{
    return visit_await(w, visit_start(w, NULL, VISIT_UPLOAD, NULL));
}

/* Returns the last failure, or NULL. A host that has just returned may still be catching up. */
static const char *download_by(struct world *w, const char *image, uint64_t end_ms)
{
    for (;; world_for(w, ARRIVAL_MS)) {
        struct visit *v = visit_start(w, NULL, VISIT_DOWNLOAD, image);
        if (visit_await(w, v)) {
            return NULL;
        }
        if (world_ms(w) >= end_ms) {
            return v->why;
        }
    }
}

static void look_for_losses(const struct watch *watch)
{
    struct world *w = watch->w;
    for (unsigned n = 1; n <= w->host_count; n++) {
        start_unless_up(&w->hosts[n]);
    }
    int64_t began_ms = now_ms(watch);
    if (!world_wait(w, upload_works, ARRIVAL_MS, RECOVERY_MS)) {
        report(watch, "no recovery", began_ms, "uploads fail although the trouble has ended");
    }
    uint64_t end_ms = world_ms(w) + RECOVERY_MS;
    for (const struct client *c = watch->clients; c < watch->clients + watch->count; c++) {
        bool acknowledged = c->kind == VISIT_UPLOAD && c->visit->state == VISIT_SERVED;
        const char *why = acknowledged ? download_by(w, c->visit->image, end_ms) : NULL;
        if (why != NULL) {
            report(watch, "loss", c->began_ms, why);
        }
    }
}

/* --- the story ------------------------------------------------------------------------------ */

static void upload(struct world *w, struct visit *v, char id[UUID_TEXT + 1])
{
    while (v->state == VISIT_OPEN && v->content == 0) { /* a slow one has yet to choose its size */
        world_step(w);
    }
    story_expect(w, visit_await(w, v));
    (void)str_copy(id, UUID_TEXT + 1, v->image);
}

static void tell(struct world *w)
{
    static struct watch watch;
    struct sim_host *leader = &w->hosts[plan.leader];
    watch = (struct watch){.w = w, .holder = &w->hosts[1]};
    outage_await_whole(w);
    upload(w, visit_start(w, NULL, VISIT_UPLOAD, NULL), watch.small);
    upload(w, visit_start_slowly(w, VISIT_UPLOAD, NULL), watch.large);
    story_settle(w);
    if (host_leader(w) != leader) {
        story_order(leader, "leader.transfer", json_pack("{s:s}", "host", leader->name));
    }
    world_for(w, 3000 + world_below(w, 1000)); /* the seed shifts it against the hosts' timers */
    watch.first_trouble_ms = world_ms(w) + BEFORE_MS;
    for (int64_t ms = -BEFORE_MS; ms < TROUBLE_MS + AFTER_MS; ms += LOOK_MS) {
        while (now_ms(&watch) < ms) {
            world_step(w);
        }
        follow_plan(w, ms);
        if (ms % ARRIVAL_MS == 0) {
            new_clients(&watch, ms / ARRIVAL_MS);
        }
        (void)look(&watch);
    }
    finish_clients(&watch);
    look_for_losses(&watch);
}

static void prepare(struct world *w)
{
    plan.prepare(w);
    /* As on real hosts, because each new segment and each snapshot costs several syncs. */
    w->segment_bytes = w->window_bytes = 1 << 20;
    w->snapshot_entries = 50000;
}

/* --- the name ------------------------------------------------------------------------------- */

static bool parse_layout(const char *word)
{
    for (unsigned layout = 1; layout <= OUTAGE_THREE; layout *= 2) {
        if (strcmp(word, outage_layout_name(layout)) == 0) {
            plan.story = outage_in_layout(layout, plan.name, tell);
            plan.prepare = plan.story.prepare;
            plan.story.prepare = prepare;
            return true;
        }
    }
    return false;
}

static bool parse_trouble(const char *word)
{
    for (size_t i = 0; i < array_len(troubles); i++) {
        if (strcmp(word, troubles[i].name) == 0) {
            plan.trouble = troubles[i].set;
            return true;
        }
    }
    return false;
}

static bool parse_host(const char *word, unsigned *out)
{
    *out = str_starts(word, "host") ? (unsigned)strtoul(word + strlen("host"), NULL, 10) : 0;
    return *out >= 1 && *out <= plan.story.hosts;
}

static bool parse_time(const char *word, int64_t *out)
{
    *out = strtoll(word, NULL, 10);
    return *out > 0 && *out % LOOK_MS == 0;
}

const struct story *story_recurring(const char *name)
{
    char layout[20], leader[20], trouble[20], victim[20], length[20], period[20], clients[20];
    int count = sscanf(name, "recurring/%19[^/]/%19[^/]/%19[^/]/%19[^/]/%19[^/]/%19[^/]/%19s",
                       layout, leader, trouble, victim, length, period, clients);
    if (count != 7 || !parse_layout(layout) || !parse_host(leader, &plan.leader) ||
        !parse_trouble(trouble) || !parse_host(victim, &plan.victim) ||
        !parse_time(length, &plan.length_ms) || !parse_time(period, &plan.period_ms)) {
        return NULL;
    }
    (void)str_copy(plan.name, sizeof(plan.name), name);
    plan.busy = strcmp(clients, "busy") == 0;
    bool fits = plan.length_ms < plan.period_ms && plan.length_ms <= TROUBLE_MS;
    return fits && (plan.busy || strcmp(clients, "idle") == 0) ? &plan.story : NULL;
}
