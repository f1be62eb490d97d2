/* Stories of a host that returns after the others have gone on without it, and of a vote that must
 * not leave with its host. */
#include "stories_takeover.h"

#include <string.h>

#include "cluster/members/pair.h"
#include "cluster/probes/belonging.h"
#include "cluster/send.h"
#include "fault.h"
#include "tessera/cluster/superseded.h"
#include "tessera/host/meet.h"

enum { LOOK_MS = 50, STEP_MS = 60 * 1000, MEETING_MS = 5000, BLINK_MS = 5000 };

#define story_await(w, condition, ms)                                                   \
    do {                                                                                \
        for (uint64_t end_ = world_ms(w) + (ms); !(condition) && world_ms(w) < end_;) { \
            world_for(w, LOOK_MS);                                                      \
        }                                                                               \
        story_expect(w, condition);                                                     \
    } while (0)

/* --- steps ---------------------------------------------------------------------------------- */

static struct sim_host *other_of(const struct sim_host *h)
{
    return &h->w->hosts[3 - h->n];
}

/* The virtual clock only advances towards an event, and all hosts may be off. */
static void keep_time(void *w)
{
    fault_later(w, LOOK_MS, LOOK_MS, keep_time, w);
}

static void power_off(struct sim_host *h)
{
    h->off_until_ms = UINT64_MAX;
    host_crash(h, SIM_FS_RANDOM);
}

static void power_on(struct sim_host *h)
{
    h->off_until_ms = 0;
    if (h->process == NULL) {
        host_start(h);
    }
}

static void begin_stop(struct sim_host *h)
{
    h->off_until_ms = UINT64_MAX;
    pair_stop(h);
}

static void stop(struct sim_host *h)
{
    begin_stop(h);
    story_await(h->w, !h->up, STEP_MS);
}

static bool votes_alone(struct sim_host *h)
{
    return h->up && h->led_term != 0 && !pair_facts(h->cluster)->other_votes;
}

static bool holds(struct sim_host *h)
{
    struct cluster_health health = {0};
    if (h->up) {
        cluster_health(h->cluster, &health);
    }
    return health.endpoint && address_here(h);
}

static bool are_one_cluster(struct world *w)
{
    return !pair_apart(w, 1, 2) && check_formed(w) && pair_in_step(w->hosts[1].cluster) &&
           pair_in_step(w->hosts[2].cluster);
}

static size_t images_of(struct sim_host *h)
{
    json_auto_t *images = records_images(h);
    return json_array_size(images);
}

static void set_maintenance(struct sim_host *via, struct sim_host *h, bool on)
{
    story_order(via, "host.maintenance",
                json_pack("{s:s,s:b}", "host", h->name, "maintenance", on));
}

/* Returns either host. */
static struct sim_host *begin(struct world *w)
{
    keep_time(w);
    story_await(w, are_one_cluster(w), STEP_MS);
    story_upload(&w->hosts[1], 1);
    story_settle(w);
    return &w->hosts[1 + world_below(w, 2)];
}

/* As the status advises. The other host may go on with its own log, so from here on the hosts have
 * no single history, and each records the other one as down. */
static void take_over(struct sim_host *h)
{
    struct world *w = h->w;
    size_t generations = h->lineage.count;
    w->rolled_back = true;
    h->silence_ms += SIM_SUSPECT_MS;
    other_of(h)->silence_ms += SIM_SUSPECT_MS;
    story_expect(w, story_ask(h, "takeover", json_object()) == TSR_ECONFLICT);
    story_order(h, "takeover", json_pack("{s:b}", "accept_loss", true));
    story_await(w, h->lineage.count > generations && holds(h), STEP_MS);
}

/* --- the host that was taken over from has no later changes --------------------------------- */

/* In every other run, the hosts lose their power at some steps of the meeting and the rejoin. */
static void return_and_rejoin(struct sim_host *old, size_t images)
{
    struct world *w = old->w;
    struct sim_host *h = other_of(old);
    struct lineage chosen = h->lineage;
    power_on(old);
    for (uint64_t cuts = world_below(w, 2) * 3; cuts > 0; cuts--) {
        struct sim_host *victim = world_below(w, 3) == 0 ? h : old;
        world_for(w, 1 + world_below(w, world_below(w, 2) == 0 ? 30 : 900));
        power_off(victim);
        world_for(w, 1 + world_below(w, 500));
        power_on(victim);
    }
    if (!world_wait(w, are_one_cluster, LOOK_MS, STEP_MS)) {
        world_fail(w, "the hosts stay split after a takeover that lost nothing");
    }
    story_expect(w, strcmp(lineage_id(&old->lineage), lineage_id(&chosen)) == 0);
    story_expect(w, images_of(old) == images && !superseded_now(old->cluster));
    stop(h);
    story_await(w, holds(old), MEETING_MS);
}

/* The only voter dies while the other host is in maintenance and has all its changes. */
void story_only_voter_rejoins(struct world *w)
{
    struct sim_host *old = begin(w), *h = other_of(old);
    set_maintenance(old, h, true);
    story_await(w, votes_alone(old) && holds(old), STEP_MS);
    story_upload(old, 1);
    world_for(w, 2000);
    power_off(old);

    take_over(h);
    set_maintenance(h, h, false);
    story_upload(h, 1);
    return_and_rejoin(old, 3);
}

/* The only voter does so much routine work that its log forgets the last change by a user, and the
 * place at which the other host has stopped. */
void story_rejoins_after_routine(struct world *w)
{
    static struct consensus_status st;
    struct sim_host *old = begin(w), *h = other_of(old);
    stop(h);
    uint64_t forgotten = consensus_applied(old->consensus) + 2 * w->snapshot_trailing;
    for (st.snapshot_index = 0; st.snapshot_index <= forgotten;) {
        cluster_submit(old->cluster, json_pack("{s:s,s:[]}", "op", "batch", "commands"), NULL,
                       NULL);
        world_for(w, 10);
        consensus_status(old->consensus, &st);
    }
    power_off(old);

    power_on(h);
    take_over(h);
    story_upload(h, 1);
    return_and_rejoin(old, 2);
}

/* --- it has later changes ------------------------------------------------------------------- */

static bool advises_takeover(struct sim_host *h)
{
    json_auto_t *warnings = json_array();
    meet_warn(&h->process->host, warnings);
    const char *remedy = json_str_or(json_array_get(warnings, 0), "remedy", "");
    return strstr(remedy, "`tessera cluster takeover --accept-loss`") != NULL;
}

/* Nobody else has the address meanwhile. The host does not even grant itself the role. */
static void stays_off(struct sim_host *h, uint64_t ms)
{
    struct world *w = h->w;
    struct cluster_health before, now;
    world_for(w, LOOK_MS); /* a host that has just started has not published the epoch yet */
    cluster_health(h->cluster, &before);
    for (uint64_t end_ms = world_ms(w) + ms; world_ms(w) < end_ms;) {
        world_for(w, LOOK_MS);
        story_expect(w, !address_here(h) && advises_takeover(h));
    }
    cluster_health(h->cluster, &now);
    story_expect(w, !now.endpoint && now.endpoint_epoch <= before.endpoint_epoch + 1);
}

/* Returns the superseded host, which has two images. The other one has three, and is stopped. In
 * every other run the old host returns first, and takes the address before it learns better. */
static struct sim_host *supersede(struct world *w)
{
    struct sim_host *old = begin(w), *h = other_of(old);
    stop(h);
    story_upload(old, 1);
    power_off(old);
    power_on(h);
    take_over(h);
    story_upload(h, 2);

    if (world_below(w, 2) == 0) {
        stop(h);
        power_on(old);
        story_await(w, holds(old), STEP_MS);
    }
    power_on(old);
    power_on(h);
    world_for(w, MEETING_MS);
    if (!old->up || !superseded_now(old->cluster) || address_here(old)) {
        world_fail(w, "host %u is split from the one that took over, and does not yield", old->n);
    }
    story_await(w, holds(h), MEETING_MS);
    story_expect(w, !superseded_now(h->cluster) && images_of(h) == 3);
    story_expect(w, story_ask(old, "takeover", json_pack("{s:b}", "accept_loss", true)) != 0);

    stop(h);
    stays_off(old, 8000);
    power_off(old);
    power_on(old);
    stays_off(old, 25000); /* longer than the last resort waits */
    story_expect(w, images_of(old) == 2);
    return old;
}

/* The operator follows the status. The later takeover overrides the earlier one. */
void story_superseded_takes_over(struct world *w)
{
    struct sim_host *old = supersede(w), *h = other_of(old);
    take_over(old);
    power_on(h);
    world_for(w, 2 * MEETING_MS);
    story_expect(w, holds(old) && pair_apart(w, 1, 2));
    story_expect(w, !superseded_now(old->cluster) && superseded_now(h->cluster));
    story_expect(w, images_of(old) == 2 && images_of(h) == 3);
    stop(old);
    power_off(h);
    power_on(h);
    stays_off(h, 25000);
}

/* The operator keeps the old host's side, and removes the other host or lets it join. */
void story_superseded_stays(struct world *w)
{
    struct sim_host *old = supersede(w), *h = other_of(old);
    if (world_below(w, 2) == 0) {
        story_order(old, "host.remove", json_pack("{s:s}", "host", h->name));
        story_await(w, holds(old), 2 * MEETING_MS);
        power_on(h); /* it still tells of its takeover */
        world_for(w, MEETING_MS);
        story_expect(w, holds(old) && superseded_now(h->cluster) && images_of(h) == 3);
        stop(old);
        stays_off(h, 25000);
        power_on(old);
    } else {
        h->off_until_ms = 0;
        host_join_anew(h, false);
        story_await(w, h->up && are_one_cluster(w), STEP_MS);
        stop(h);
    }
    story_await(w, holds(old), MEETING_MS);
    power_off(h);
    power_off(old);
    power_on(old);
    story_await(w, holds(old), 2 * MEETING_MS);
    story_expect(w, !superseded_now(old->cluster) && images_of(old) == 2);
}

/* --- a planned stop ------------------------------------------------------------------------- */

static void stop_during_blink(struct sim_host *h)
{
    struct world *w = h->w;
    uint64_t end_ms = world_ms(w) + fault_between(w, 1500, BLINK_MS - LOOK_MS);
    bool serves = votes_alone(h);
    begin_stop(h);
    while (world_ms(w) < end_ms) {
        world_for(w, LOOK_MS);
        story_expect(w, h->up && (!serves || holds(h)));
    }
    net_heal(w);
    story_await(w, !h->up, STEP_MS);
    story_await(w, votes_alone(other_of(h)) && holds(other_of(h)), MEETING_MS);
}

static void cut(struct world *w)
{
    net_cut(w, 1, 2, true);
    net_cut(w, 2, 1, true);
}

/* The operator stops a voter while the link is down: first while both hosts vote, and then just
 * after the other host has started. If that host refuses connections, the voter stops sooner. */
void story_vote_outlasts_blink(struct world *w)
{
    struct sim_host *first = begin(w), *second = other_of(first);
    cut(w);
    stop_during_blink(first);

    story_upload(second, 1);
    world_for(w, fault_between(w, 1, 2 * SIM_DOWN_MS));
    cut(w);
    power_on(first);
    stop_during_blink(second);

    begin_stop(first);
    story_await(w, !first->up, BLINK_MS / 2);
}

/* --- a host that has missed a replacement --------------------------------------------------- */

static void note_answer(struct cluster_call *call, int status, json_t *result,
                        const struct err *err)
{
    (void)err;
    *(int *)call->arg = status != 0 ? status : json_bool(result, "removed", true);
}

/* What `tessera host reset` and the doctor ask. */
static bool thinks_it_was_removed(struct sim_host *h)
{
    enum { OPEN = 2 };
    int answer = OPEN;
    struct cluster_call call = {
        .loop = h->worker, .method = "host.belongs", .cb = note_answer, .arg = &answer};
    cluster_call(h->cluster, &call);
    story_await(h->w, answer != OPEN, STEP_MS);
    return answer != 0;
}

/* One host is off while a removed one joins again. After a power cut these two return first. */
void story_missed_replacement(struct world *w)
{
    struct sim_host *back = story_standby(w), *absent = story_follower(w);
    keep_time(w);
    power_off(back);
    story_order(host_leader(w), "host.remove", json_pack("{s:s}", "host", back->name));
    world_for(w, 3000);
    power_off(absent);
    back->off_until_ms = 0;
    host_join_anew(back, false);
    story_await(w, back->up && consensus_applied(back->consensus) > 0, STEP_MS);
    world_for(w, 3000);

    for (unsigned n = 1; n <= w->host_count; n++) {
        power_off(&w->hosts[n]);
    }
    power_on(absent);
    power_on(back);
    for (unsigned ms = 0; ms < 15000; ms += LOOK_MS) {
        world_for(w, LOOK_MS);
        story_expect(w, !belonging_removed(back->cluster));
    }
    story_expect(w, !thinks_it_was_removed(back));
    for (unsigned n = 1; n <= w->host_count; n++) {
        power_on(&w->hosts[n]);
    }
    story_settle(w);
}
