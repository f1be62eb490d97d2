/* One of two hosts goes on alone, after its fence_hook or an operator has confirmed that the other
 * one is off. An operator can be wrong, so this host first looks for every sign of life: a leader,
 * the other host's ports, and the virtual IP. A superseded host takes over in the same way, to be
 * the admin endpoint again, although it may have a quorum by itself. */
#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/members/lacking.h"
#include "cluster/members/pair_private.h"
#include "cluster/send.h"
#include "cluster/state.h"
#include "cluster/probes/reach.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/timing.h"
#include "cluster/lease.h"

enum {
    SILENT_MS = 3000,
    WAIT_MS = 10000, /* for that silence */
    LOOK_MS = 200,
    PING_MS = 1000,
};

_Static_assert((int)SILENT_MS >= (int)LEASE_EXPIRY_MS,
               "the kernel of a killed host must have dropped the address");
_Static_assert((int)SILENT_MS > (int)PAIR_BREAK_MS,
               "a paused host must know that it is no longer in step");

void takeover_begin(struct cluster *c, bool complete)
{
    struct pair *p = pair_refresh(c);
    struct generation fork = {
        .index = p->now.durable, .term = consensus_last_term(c->o.consensus), .takeover = complete};
    /* Nothing is committed without either of two voters, which is what makes a log complete. */
    tsr_assert(!complete || (p->now.other != 0 && p->now.votes && p->now.other_votes));
    tsr_assert(!complete || !p->now.stopped);
    log_warn("cluster", "this host takes over with its log up to index %llu%s",
             (unsigned long long)fork.index, complete ? "" : ", and may lack changes");
    consensus_halt(c->o.consensus);
    p->o.take_over(p->o.arg, &fork);
}

/* --- the operator's command ----------------------------------------------------------------- */

struct takeover_request {
    struct cluster_op *op;
    struct timer timer;
    char other[64];
    uint64_t until_ms;
    struct lacking_search images;
};

static void refuse(struct takeover_request *t, int status, const char *format)
{
    struct cluster *c = t->op->c;
    const char *name = strstr(format, "HOST");
    if (name != NULL) {
        op_fail(t->op, status, "%.*s%s%s", (int)(name - format), format, t->other, name + 4);
    } else {
        op_fail(t->op, status, "%s", format);
    }
    free(t);
    cluster_unpend(c);
}

static const char still_answers[] =
    "Host HOST still answers. Switch it off first, or repair the network between the hosts.";

/* False: the request was answered. */
static bool is_possible(struct takeover_request *t)
{
    struct cluster *c = t->op->c;
    const struct pair *p = pair_refresh(c);
    bool works = p->now.other == 0 ? p->now.leader != 0 : p->now.votes && !p->now.other_votes;
    if (c->stopping || c->stops_soon || c->closing || p->now.stopped || p->o.take_over == NULL) {
        refuse(t, TSR_EUNAVAILABLE, "This host is stopping, or is taking over already.");
    } else if (works && p->now.superseded_by == 0) {
        refuse(t, TSR_ECONFLICT, "This host accepts changes already, so it need not take over.");
    } else if (p->now.other == 0) {
        refuse(t, TSR_ECONFLICT,
               "Only one of exactly two hosts can take over. For a larger cluster that has lost "
               "quorum for good, see docs/recovery.md.");
    } else if (p->now.full) {
        refuse(t, TSR_ECONFLICT, "The system disk of this host is full. Free up space first.");
    } else {
        return true;
    }
    return false;
}

static json_t *describe(const struct takeover_request *t, bool complete, bool begun)
{
    struct cluster *c = t->op->c;
    struct cluster_health health;
    char when[TIME_TEXT];
    json_t *out = json_pack("{s:s,s:b,s:b,s:I,s:o,s:s,s:n}", "host", t->other, "in_step", complete,
                            "begun", begun, "images_lacking", (json_int_t)t->images.lacking.count,
                            "lacking_images", image_list_json(&t->images.lacking), "generation",
                            lineage_id(cluster_lineage(c)), "last_contact");
    json_set_int(out, "images_unchecked", (int64_t)t->images.unchecked);
    json_t *survivor = survivor_record_describe(c);
    if (survivor != NULL) {
        json_object_set_new(out, "survivor", survivor);
    }
    if (c->pair->now.superseded_by != 0) { /* its last quorum may be only itself */
        json_set_bool(out, "superseded", true);
        return out;
    }
    cluster_health(c, &health);
    if (health.stale_ms != UINT64_MAX) {
        time_format_seconds(loop_wall_us(c->o.loop) - (int64_t)health.stale_ms * 1000, when);
        json_set_str(out, "last_contact", when);
    }
    return out;
}

static bool is_silent(struct cluster *c)
{
    const struct pair *p = c->pair;
    /* A standby does not forget its leader, so only the time of the last contact tells. */
    uint64_t silent_ms = cluster_now(c) - state_contact_ms(c);
    bool leaderless = silent_ms >= SILENT_MS &&
                      silent_ms >= timing_ms(TIMING_HEARD, c->o.election_ms) &&
                      (p->now.leader == 0 || !p->now.votes);
    return cluster_now(c) - c->started_ms >= SILENT_MS &&
           (leaderless || p->now.superseded_by != 0) && reach_missed(c, raft_id_host(p->now.other));
}

static void decide(struct takeover_request *t)
{
    struct cluster_op *op = t->op;
    struct cluster *c = op->c;
    bool complete = pair_in_step(c), wanted = !json_bool(op->args, "check", false);
    json_t *out = describe(t, complete, wanted);
    if (wanted && !complete && !json_bool(op->args, "accept_loss", false)) {
        op_fail(op, TSR_ECONFLICT,
                "Host %s may have accepted changes alone, because this host was away or had no "
                "vote (last contact: %s). Start that host, or give up its changes with "
                "--accept-loss.",
                t->other, json_str_or(out, "last_contact", "unknown"));
        json_decref(out);
    } else {
        if (wanted) {
            takeover_begin(c, complete);
        }
        op_done(op, 0, out, NULL);
    }
    free(t);
    cluster_unpend(c);
}

static void address_probed(void *arg, int status, const struct err *err)
{
    (void)err;
    struct takeover_request *t = arg;
    state_publish(t->op->c);
    if (!is_possible(t)) {
        return;
    }
    if (status == TSR_EEXIST) {
        refuse(t, TSR_ECONFLICT,
               "Another machine answers for the virtual IP, so host HOST probably still serves "
               "clients. Switch it off first, or repair the network between the hosts.");
    } else if (!is_silent(t->op->c)) {
        refuse(t, TSR_ECONFLICT, still_answers);
    } else {
        decide(t);
    }
}

static void pinged(struct cluster *c, void *arg, int status, json_t *result)
{
    struct takeover_request *t = arg;
    (void)result;
    state_publish(c);
    if (!is_possible(t)) {
        return;
    }
    if (status != 0 && is_silent(c)) {
        endpoint_probe(c->o.endpoint, NULL, address_probed, t);
    } else if (status == 0 || cluster_now(c) >= t->until_ms) {
        refuse(t, TSR_ECONFLICT, still_answers);
    } else {
        timer_start(&t->timer, LOOK_MS);
    }
}

static void ping(struct timer *timer)
{
    struct takeover_request *t = container_of(timer, struct takeover_request, timer);
    struct cluster *c = t->op->c;
    if (is_possible(t)) {
        cluster_peer(c, raft_id_host(c->pair->now.other), PEER_PING, json_object(), PING_MS, pinged,
                     t);
    }
}

static void searched(struct lacking_search *search, int status)
{
    struct takeover_request *t = container_of(search, struct takeover_request, images);
    t->until_ms = cluster_now(search->c) + WAIT_MS;
    if (status == 0) {
        ping(&t->timer);
    } else if (is_possible(t)) {
        refuse(t, TSR_EUNAVAILABLE, "This host cannot read its records of the images.");
    }
}

/* Args: check (only say what would happen), accept_loss. */
void takeover_op(struct cluster_op *op)
{
    struct takeover_request *t = tsr_need(calloc(1, sizeof(*t)));
    t->op = op;
    (void)pair_refresh(op->c);
    pair_other_name(op->c, t->other);
    cluster_pend(op->c);
    timer_init(&t->timer, op->c->o.loop, ping);
    if (is_possible(t)) {
        t->images.c = op->c;
        t->images.done = searched;
        lacking_search_start(&t->images);
    }
}
