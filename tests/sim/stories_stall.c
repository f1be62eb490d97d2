/* The virtual IP outlasts stalls of up to three seconds, and so does whatever waits for its
 * transfers. Host 1 is the holder. The names are like "stall/witness/leader/keeps-2000-2500" for a
 * holder that leads, stalls for 2 s and then runs for 2.5 s, or "stall/two/follower/drain-2". The
 * last number there is the host that stalls. */
#include "stories_stall.h"

#include <stdio.h>

#include "cluster/endpoint/finish.h"
#include "cluster/lease.h"
#include "outage.h"
#include "strikes.h"
#include "visits.h"

enum {
    LOOK_MS = 50,
    PHASE_MS = 30000,   /* the leader would move the address of an idle holder in this time */
    PROMISE_MS = 60000, /* as in guarantees.md */
    ELECTION_MS = 4000, /* for so long `tessera` repeats a request that found no leader */
    AGAIN_MS = 200,
    LAYOUTS = 4,
    STORIES_MAX = 400,
};
enum { TRIPLES = OUTAGE_WITNESS | OUTAGE_THREE };

struct stall_story {
    struct story story;
    char name[80];
    void (*prepare_layout)(struct world *w);
    bool leads;                /* the holder does when a stall begins */
    unsigned stall_ms, run_ms; /* of a series */
    unsigned victim;           /* of the stalls during a wait */
};

static const struct stall_story *story_of(const struct world *w)
{
    return container_of(w->story, struct stall_story, story);
}

/* A stall causes an election, so the leader must be chosen again before each one. */
static void choose_leader(struct world *w)
{
    struct sim_host *wanted = &w->hosts[story_of(w)->leads ? 1 : 2], *leader = host_leader(w);
    if (leader != NULL && leader != wanted) {
        (void)story_ask(leader, "leader.transfer", json_pack("{s:s}", "host", wanted->name));
    }
}

static void begin(struct world *w, char large[UUID_TEXT + 1])
{
    outage_await_whole(w);
    outage_upload(w, visit_start_slowly(w, VISIT_UPLOAD, NULL), large);
    story_settle(w);
    choose_leader(w);
    world_for(w, 2000 + world_below(w, LEASE_RENEW_MS));
}

static void check_stays(struct world *w)
{
    story_expect(w, lease_holder(w->hosts[2].cluster) == 1 && !address_here(&w->hosts[2]));
    story_expect(w, pair_fence_calls(w) == 0);
}

/* --- a series of stalls --------------------------------------------------------------------- */

static void stall_and_run(struct world *w)
{
    const struct stall_story *s = story_of(w);
    uint64_t end_ms = world_ms(w) + s->stall_ms + s->run_ms;
    host_pause(&w->hosts[1], s->stall_ms);
    world_for(w, s->stall_ms + s->run_ms * 3 / 4);
    choose_leader(w);
    world_for(w, end_ms > world_ms(w) ? end_ms - world_ms(w) : 0);
}

static void keeps_for(struct world *w, uint64_t ms)
{
    struct visit *request = NULL;
    for (uint64_t end_ms = world_ms(w) + ms; world_ms(w) < end_ms; check_stays(w)) {
        story_expect(w, request == NULL || request->state != VISIT_FAILED);
        if ((request == NULL || request->state == VISIT_SERVED) && address_reached(w) != NULL) {
            request = visit_start(w, NULL, VISIT_LOGIN, NULL);
        }
        stall_and_run(w);
    }
}

static void keeps(struct world *w)
{
    char large[UUID_TEXT + 1];
    begin(w, large);
    keeps_for(w, PHASE_MS);
    while (address_reached(w) == NULL) {
        world_for(w, LOOK_MS);
        check_stays(w);
    }
    struct visit *download = visit_start_slowly(w, VISIT_DOWNLOAD, large);
    struct visit *upload = visit_start_slowly(w, VISIT_UPLOAD, NULL);
    keeps_for(w, PHASE_MS);
    story_expect(w, visit_await(w, download));
    story_expect(w, visit_await(w, upload));
}

static void loses(struct world *w)
{
    char large[UUID_TEXT + 1];
    begin(w, large);
    (void)visit_start_slowly(w, VISIT_DOWNLOAD, large);
    world_for(w, 1000);
    uint64_t due_ms = world_ms(w) + PROMISE_MS;
    while (!address_here(&w->hosts[2]) && !address_here(&w->hosts[3])) {
        story_expect(w, world_ms(w) < due_ms);
        host_pause(&w->hosts[1], story_of(w)->stall_ms);
        world_for(w, story_of(w)->stall_ms + story_of(w)->run_ms);
    }
}

/* --- waits ---------------------------------------------------------------------------------- */

static void stall_victim(void *arg)
{
    struct world *w = arg;
    host_pause(&w->hosts[story_of(w)->victim], LEASE_STALL_MS);
}

static void hurry(void *visit)
{
    ((struct visit *)visit)->slow = false;
}

/* An upload that outlasts two stalls, and then ends. */
static struct visit *upload_through_stalls(struct world *w)
{
    char large[UUID_TEXT + 1];
    begin(w, large);
    struct visit *upload = visit_start_slowly(w, VISIT_UPLOAD, NULL);
    world_for(w, 1000);
    sim_after(w->sim, 0, (2000 + world_below(w, 1000)) * 1000, stall_victim, NULL, w);
    sim_after(w->sim, 0, (9000 + world_below(w, 1000)) * 1000, stall_victim, NULL, w);
    sim_after(w->sim, 0, UINT64_C(18000) * 1000, hurry, NULL, upload);
    return upload;
}

/* Asks host 2 as `tessera` does, which waits for an election. Borrows @args. */
static json_t *command(struct world *w, const char *method, const json_t *args)
{
    for (unsigned waited_ms = 0;; waited_ms += AGAIN_MS) {
        json_t *answer = NULL;
        int status = story_try(&w->hosts[2], method, json_deep_copy(args), &answer);
        if (status == 0) {
            return answer;
        }
        json_decref(answer);
        story_expect(w, status == TSR_ENOQUORUM || status == TSR_ENOTLEADER);
        story_expect(w, waited_ms < ELECTION_MS);
        world_for(w, AGAIN_MS);
    }
}

static bool has_moved(struct world *w)
{
    return address_reached(w) == &w->hosts[2];
}

static void move_and_wait(struct world *w, const json_t *args)
{
    uint64_t due_ms = world_ms(w) + PROMISE_MS;
    for (bool waits = true; waits; story_expect(w, world_ms(w) < due_ms)) {
        json_auto_t *answer = command(w, "endpoint.move_waiting", args);
        waits = json_int(answer, "transfers", 0) > 0;
    }
    story_expect(w, world_wait(w, has_moved, LOOK_MS, ELECTION_MS));
}

static void move(struct world *w)
{
    struct visit *upload = upload_through_stalls(w);
    json_auto_t *args = json_pack("{s:s}", "host", w->hosts[2].name);
    move_and_wait(w, args);
    story_expect(w, upload->state == VISIT_SERVED);
}

/* A holder that never returns must not make the move wait for ever, nor happen twice. */
static void move_from_dead(struct world *w)
{
    char large[UUID_TEXT + 1];
    begin(w, large);
    (void)visit_start_slowly(w, VISIT_UPLOAD, NULL);
    strike_hang(&w->hosts[1]);
    world_for(w, world_below(w, LEASE_STALL_MS) + 1000);
    json_auto_t *args = json_object();
    move_and_wait(w, args);
}

static void drain(struct world *w)
{
    struct visit *upload = upload_through_stalls(w);
    json_auto_t *args = json_pack("{s:s}", "host", w->hosts[1].name);
    story_order(&w->hosts[2], "host.drain", json_deep_copy(args));
    while (upload->state == VISIT_OPEN) {
        world_for(w, 500);
        json_auto_t *shown = command(w, "host.drain.show", args);
        story_expect(w, upload->state != VISIT_OPEN || !json_bool(shown, "empty", true));
    }
    story_expect(w, upload->state == VISIT_SERVED);
    story_expect(w, world_wait(w, has_moved, LOOK_MS, PROMISE_MS));
}

static void note_end(void *ended)
{
    *(bool *)ended = true;
}

/* The order to stop comes during a stall, and is noticed when that ends. */
static void stop(struct world *w)
{
    static bool ended;
    struct visit *upload = upload_through_stalls(w);
    ended = false;
    while (host_runs(&w->hosts[1])) {
        world_for(w, 1);
    }
    while (!host_runs(&w->hosts[1])) {
        world_for(w, 1);
    }
    finish_before_stop(w->hosts[1].cluster, note_end, &ended);
    while (!ended) {
        world_for(w, LOOK_MS);
    }
    story_expect(w, upload->state == VISIT_SERVED);
}

/* --- the list ------------------------------------------------------------------------------- */

static struct stall_story all[STORIES_MAX];
static size_t count;

/* One of two image hosts can only be drained if a single copy will do. */
static void prepare_drain(struct world *w)
{
    story_of(w)->prepare_layout(w);
    w->write_replicas = 1;
}

static void add(unsigned layouts, const char *name, void (*tell)(struct world *w),
                struct stall_story like)
{
    for (unsigned i = 0; i < 2 * LAYOUTS; i++) {
        unsigned layout = 1u << i / 2;
        if ((layouts & layout) != 0) {
            tsr_assert(count < STORIES_MAX);
            struct stall_story *s = &all[count++];
            *s = like;
            s->story = outage_in_layout(layout, s->name, tell);
            s->prepare_layout = s->story.prepare;
            s->story.prepare = tell == drain ? prepare_drain : s->prepare_layout;
            s->leads = i % 2 == 0;
            (void)snprintf(s->name, sizeof(s->name), "stall/%s/%s/%s", outage_layout_name(layout),
                           s->leads ? "leader" : "follower", name);
        }
    }
}

static void add_series(void (*tell)(struct world *w), unsigned stall_ms, unsigned run_ms)
{
    char name[40];
    (void)snprintf(name, sizeof(name), "%s-%u-%u", tell == keeps ? "keeps" : "loses", stall_ms,
                   run_ms);
    add(tell == keeps ? OUTAGE_ALL : TRIPLES, name, tell,
        (struct stall_story){.stall_ms = stall_ms, .run_ms = run_ms});
}

static void add_all(void)
{
    /* A lease ends in a stall of 1.5 to 2 seconds, depending on when that begins. */
    static const unsigned stalls_ms[] = {500, 1000, 1490, 1750, 2000, 2250, 2490, 2750, 3000};
    for (size_t i = 0; i < array_len(stalls_ms); i++) {
        add_series(keeps, stalls_ms[i], stalls_ms[i]);
        add_series(keeps, stalls_ms[i], stalls_ms[i] + 500);
        add_series(keeps, stalls_ms[i], stalls_ms[i] + 2000);
    }
    add_series(loses, 2000, 100);
    add_series(loses, 2500, 500);
    add_series(loses, 3000, 1500);
    add(OUTAGE_ALL, "move-1", move, (struct stall_story){.victim = 1});
    add(OUTAGE_ALL, "move-2", move, (struct stall_story){.victim = 2});
    add(TRIPLES, "move-dead", move_from_dead, (struct stall_story){0});
    add(OUTAGE_ALL, "drain-1", drain, (struct stall_story){.victim = 1});
    add(OUTAGE_ALL, "drain-2", drain, (struct stall_story){.victim = 2});
    add(OUTAGE_ALL, "stop-1", stop, (struct stall_story){.victim = 1});
}

const struct story *story_of_stall(size_t at)
{
    if (count == 0) {
        add_all();
    }
    return at < count ? &all[at].story : NULL;
}
