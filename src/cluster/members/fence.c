/* Decides when a host switches the other one off, and takes over if that is confirmed.
 *
 * Both hosts may be alive behind a broken link. So they take turns, counted from when they lost
 * their leader, and the one with the lower id begins. A turn is longer than the deadline of either
 * hook, so that the calls of the two hosts do not overlap. An election takes many seconds on slow
 * disks, so the count begins again with each vote. A host whose disk is frozen cannot even vote.
 * So the hosts also ask each other over the peer port, and do not count while the control threads
 * of both answer and one of them waits for its disk. That patience ends after a minute.
 *
 * A host that has lost a link may be the one at fault, and could not serve. It lets its first turn
 * pass if the other host's comes later. It still takes the next one, because a direct cable also
 * loses its carrier when the other host loses its power.
 *
 * A host that was only paused may be back before the two have elected a leader. So a turn begins
 * with a last look, and passes if the other host has just begun to answer again. One that has
 * answered all along cannot vote, and is fenced. What only one host sees lets a turn pass, and
 * never shifts it, or the turns of the two could meet.
 *
 * The hook's "off" is only believed once the other host gives no sign of life. */
#include <stdio.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/members/pair_private.h"
#include "cluster/report.h"
#include "cluster/send.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/reach.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/base/raft_id.h"
#include "tessera/sys/transfers.h"

enum {
    FIRST_MS = 12000,      /* a migrated VM, a bond or a restarted process is back sooner */
    EARLY_FIRST_MS = 4000, /* releases before 0.7.0 count from here */
    MARGIN_MS = 5000,      /* the hosts notice the silence at different times */
    QUESTION_MS = 20000,   /* `tessera doctor` waits for the answer */
    RETRY_MS = 30000,      /* between status calls, while the hook is known to fail */
    RECHECK_MS = 60000,    /* between status calls, while it works */
    /* between looks at the hook's files, the links and the other host; and the limit of a ping */
    LOOK_MS = 1000,
    UNANSWERED_MIN = 2,
    DISK_STANDS_MS = 500, /* a write that takes longer may be what holds up the election */
    DISK_PATIENCE_MS = 60000,
    DOWNLOADS_MS = 40000, /* since the leader was lost; changes must be back within a minute */
    FADE_MS = 15000,      /* after "off", the signs of life must end within this time */
};

static uint64_t turn_ms(const struct pair *p)
{
    uint64_t own = p->o.fence_timeout_ms, other = p->other.fence_timeout_ms;
    return (own > other ? own : other) + MARGIN_MS;
}

static bool is_first(const struct pair *p)
{
    return !p->other.fences || p->c->o.self < raft_id_host(p->now.other);
}

/* Both hosts must count alike. */
static uint64_t first_ms(const struct pair *p)
{
    return p->other.fences_late && !p->o.fences_early ? FIRST_MS : EARLY_FIRST_MS;
}

/* After how much silence this host's next turn begins. */
static uint64_t due_ms(const struct pair *p)
{
    uint64_t turns = p->other.fences ? 2 * p->fencing.turn + !is_first(p) : p->fencing.turn;
    return first_ms(p) + turns * turn_ms(p);
}

static uint64_t silence_ms(const struct pair *p)
{
    uint64_t since_ms = p->fencing.led_ms > p->now.voting_ms ? p->fencing.led_ms : p->now.voting_ms;
    uint64_t excused_ms = p->fencing.excused_ms;
    return cluster_now(p->c) - (since_ms > excused_ms ? since_ms : excused_ms);
}

/* A full host could accept no changes after its takeover. */
static bool may_fence(struct cluster *c)
{
    return !c->stopping && !c->stops_soon && pair_in_step(c) && c->pair->now.leader == 0 &&
           !c->pair->now.full;
}

/* If the hosts have met since the call began, the other one may have been started again. */
static bool still_alone(struct pair *p)
{
    return may_fence(p->c) && p->now.term == p->fencing.term &&
           !atomic_load(&p->fencing.call.canceled);
}

/* @failure NULL: the call has worked. */
static void note_outcome(struct pair *p, const struct fence_call *call, const char *failure)
{
    p->fencing.tried_for = raft_id_host(p->now.other);
    p->fencing.stamp = call->stamp;
    p->fencing.broken = failure != NULL;
    p->fencing.called_ms = cluster_now(p->c);
    if (failure != NULL) {
        (void)str_copy(p->fencing.failure, sizeof(p->fencing.failure), failure);
    }
}

static void note_failed_off(struct pair *p, const char *cause)
{
    struct fencing *f = &p->fencing;
    log_error("cluster", "FENCE_FAILED: host %s was not switched off: %s", f->call.host, cause);
    f->failed = true;
    f->off_stamp = f->call.stamp;
    (void)snprintf(f->off_failure, sizeof(f->off_failure),
                   "`off` has failed, so fix it and touch the hook's file: %.190s", cause);
    note_outcome(p, &f->call, f->off_failure);
}

static bool is_silent(const struct pair *p)
{
    return p->fencing.unanswered >= UNANSWERED_MIN &&
           reach_missed(p->c, raft_id_host(p->now.other));
}

/* A takeover restarts this host, which would cut its downloads. So it waits a while for those that
 * began before the hook had ended. An upload could not finish without a quorum anyway. */
static bool awaits_downloads(const struct pair *p)
{
    struct transfer oldest[64];
    uint64_t now = cluster_now(p->c);
    size_t count = transfers_list(true, oldest, array_len(oldest));
    for (size_t i = 0; i < count && i < array_len(oldest); i++) {
        if (!oldest[i].upload && oldest[i].age_ms > now - p->fencing.confirmed_ms) {
            return now - p->led_ms < DOWNLOADS_MS;
        }
    }
    return false;
}

/* The hook has ended. After its "off", this runs again at each tick until it has decided. */
static void conclude(struct pair *p)
{
    struct fencing *f = &p->fencing;
    if (p->c->closing || !still_alone(p)) {
        log_info("cluster",
                 "this host does not take over: the situation changed while host %s "
                 "was being switched off",
                 f->call.host);
    } else if (f->call.status != 0) {
        note_failed_off(p, f->call.err.msg);
    } else if (is_silent(p)) {
        if (awaits_downloads(p)) {
            return;
        }
        log_warn("cluster", "fence_hook has switched host %s off", f->call.host);
        takeover_begin(p->c, true);
    } else if (cluster_now(p->c) - f->confirmed_ms < FADE_MS) {
        return;
    } else {
        note_failed_off(p, "the hook says that the host is off, but that host still answers");
    }
    f->confirmed_ms = 0;
}

static void fenced(struct fence_call *call)
{
    struct pair *p = container_of(call, struct pair, fencing.call);
    p->fencing.calling = false;
    p->fencing.confirmed_ms = cluster_now(p->c);
    conclude(p);
    cluster_unpend(p->c);
}

static void call_start(struct pair *p, struct fence_call *call, uint64_t timeout_ms,
                       uint64_t unless_stamp, void (*done)(struct fence_call *call))
{
    memset(call, 0, sizeof(*call));
    call->off = call == &p->fencing.call;
    call->timeout_ms = timeout_ms;
    call->unless_stamp = unless_stamp;
    call->done = done;
    pair_other_name(p->c, call->host);
    cluster_pend(p->c);
    p->o.fence(p->o.arg, call);
}

/* --- the status call ------------------------------------------------------------------------ */

static bool other_answers(const struct pair *p)
{
    return p->now.leader != 0 && p->now.votes && p->now.other_votes;
}

static void ask_status(struct pair *p, uint64_t unless_stamp);

static void take_answer(struct pair *p, const struct fence_call *call)
{
    struct cluster_op *op = p->fencing.asker;
    bool answers = other_answers(pair_refresh(p->c));
    /* A status call that works does not show that the hook may switch the host off. */
    const char *error = call->status != 0 ? call->err.msg
                        : call->stamp != 0 && call->stamp == p->fencing.off_stamp
                            ? p->fencing.off_failure
                            : NULL;
    const char *failure = error == NULL && call->is_off && answers
                              ? "it says that the other host is off, but that host answers"
                              : error;
    p->fencing.asker = NULL;
    if (failure != NULL && !p->fencing.broken && !p->c->closing) {
        log_warn("cluster", "this host cannot rely on its fence_hook: %s", failure);
    }
    note_outcome(p, call, failure);
    if (!p->c->closing) {
        report_send(p->c);
    }
    if (op != NULL) {
        json_t *out = json_pack("{s:s,s:s,s:b,s:b,s:b}", "host", call->host, "power",
                                call->status != 0 ? "unknown"
                                : call->is_off    ? "off"
                                                  : "on",
                                "host_answers", answers, "first", is_first(p), "options_exposed",
                                call->options_exposed);
        if (error != NULL) {
            json_set_str(out, "error", error);
        }
        if (call->slow.code != 0) {
            json_set_str(out, "warning", call->slow.msg);
        }
        op_done(op, 0, out, NULL);
    }
}

static void answered(struct fence_call *call)
{
    struct pair *p = container_of(call, struct pair, fencing.question);
    struct cluster_op *op = p->fencing.asker;
    p->fencing.asking = false;
    if (!call->skipped && !atomic_load(&call->canceled)) {
        take_answer(p, call);
    } else if (op != NULL && !p->c->closing) {
        ask_status(p, 0);
    } else if (op != NULL) {
        p->fencing.asker = NULL;
        op_fail(op, TSR_EUNAVAILABLE, "The host is stopping.");
    }
    cluster_unpend(p->c);
}

static void ask_status(struct pair *p, uint64_t unless_stamp)
{
    uint64_t timeout_ms = p->o.fence_timeout_ms;
    if (!p->fencing.asking) {
        p->fencing.asking = true;
        p->fencing.watch_ms = cluster_now(p->c);
        call_start(p, &p->fencing.question, timeout_ms < QUESTION_MS ? timeout_ms : QUESTION_MS,
                   unless_stamp, answered);
    }
}

/* Only while the other host answers is it known what the hook must say. */
static void try_hook(struct pair *p)
{
    const struct fencing *f = &p->fencing;
    uint64_t now = cluster_now(p->c);
    if (p->o.fence == NULL || p->now.other == 0 || !other_answers(p) || p->c->stopping) {
        return;
    }
    if (f->tried_for != raft_id_host(p->now.other) ||
        now - f->called_ms >= (f->broken ? RETRY_MS : RECHECK_MS)) {
        ask_status(p, 0);
    } else if (f->stamp != 0 && now - f->watch_ms >= LOOK_MS) {
        ask_status(p, f->stamp);
    }
}

/* The answer is empty if this host would never call a hook. */
void fence_op_status(struct cluster_op *op)
{
    struct pair *p = pair_refresh(op->c);
    if (p->o.fence == NULL || p->now.other == 0 || op->c->closing) {
        op_done(op, 0, json_object(), NULL);
    } else if (p->fencing.asker != NULL) {
        op_fail(op, TSR_EBUSY, "fence_hook is being tried already.");
    } else {
        /* A call that is under way may have read the options before the operator changed them. */
        atomic_store(&p->fencing.question.canceled, true);
        p->fencing.asker = op;
        ask_status(p, 0);
    }
}

/* --- disks that stand still ----------------------------------------------------------------- */

static json_t *own_disk_wait(struct pair *p)
{
    return json_pack("{s:I}", "wait_ms", (json_int_t)p->now.disk_wait_ms);
}

/* The asking host and the answering one both call this, so that their turns stay apart. */
static void note_disk_waits(struct pair *p, const json_t *others)
{
    int64_t own_ms = (int64_t)p->now.disk_wait_ms, other_ms = json_int(others, "wait_ms", 0);
    int64_t wait_ms = own_ms > other_ms ? own_ms : other_ms;
    uint64_t now = cluster_now(p->c);
    if (wait_ms >= DISK_STANDS_MS && wait_ms < DISK_PATIENCE_MS &&
        now - p->led_ms < DISK_PATIENCE_MS) {
        p->fencing.excused_ms = now;
    }
}

void fence_op_disk_wait(struct cluster_op *op)
{
    struct pair *p = pair_refresh(op->c);
    if (p->now.other != 0 && op->from == raft_id_host(p->now.other)) {
        note_disk_waits(p, op->args);
    }
    op_done(op, 0, own_disk_wait(p), NULL);
}

/* A release before 0.6.0 refuses the question, and is fenced as it expects. */
static void disk_wait_told(struct cluster *c, void *arg, int status, json_t *result)
{
    struct pair *p = arg;
    p->fencing.asking_disk = false;
    if (status == 0 && !c->closing) {
        note_disk_waits(pair_refresh(c), result);
    }
}

static void ask_disk_wait(struct pair *p)
{
    if (!p->fencing.asking_disk) {
        p->fencing.asking_disk = true;
        cluster_peer(p->c, raft_id_host(p->now.other), PEER_CONTROL,
                     json_pack("{s:s,s:o}", "method", "fence.disk_wait", "args", own_disk_wait(p)),
                     LOOK_MS, disk_wait_told, p);
    }
}

/* --- links, and signs of life ---------------------------------------------------------------- */

static void probe_ended(void *arg, int answer, const struct err *err)
{
    (void)err;
    struct pair *p = arg;
    p->fencing.probing = false;
    p->fencing.unanswered = answer == TSR_EEXIST ? 0 : p->fencing.unanswered + 1;
    cluster_unpend(p->c);
}

static void note_ping(struct pair *p, int status)
{
    struct fencing *f = &p->fencing;
    if (status == 0 && f->missed && !f->heard) {
        f->back_ms = cluster_now(p->c);
    }
    f->heard = f->heard || status == 0;
    f->missed = f->missed || status != 0;
}

static void pinged(struct cluster *c, void *arg, int status, json_t *result)
{
    (void)result;
    note_ping(arg, status);
    if (status == 0 || c->closing) {
        probe_ended(arg, TSR_EEXIST, NULL);
    } else {
        endpoint_probe(c->o.endpoint, NULL, probe_ended, arg); /* is the virtual IP there? */
    }
}

static void probe_links_and_other(struct pair *p)
{
    struct fencing *f = &p->fencing;
    uint64_t now = cluster_now(p->c);
    if (now - f->probed_ms < LOOK_MS) {
        return;
    }
    enum link_loss link = p->o.link_loss != NULL ? p->o.link_loss(p->o.arg) : LINK_LOST_NONE;
    f->probed_ms = now;
    f->back_ms = link < f->link ? now : f->back_ms;
    f->link = link;
    f->worst_link = link > f->worst_link ? link : f->worst_link;
    ask_disk_wait(p);
    if (!f->probing) {
        f->probing = true;
        cluster_pend(p->c);
        cluster_peer(p->c, raft_id_host(p->now.other), PEER_PING, json_object(), LOOK_MS, pinged,
                     p);
    }
}

/* The other host has just said that it cannot connect to this one's API. */
static bool is_told_shut_in(const struct pair *p)
{
    bool other_is_open =
        reach_api_answered(p->c, raft_id_host(p->now.other)) || reach_is_filtered(p->c, REACH_API);
    return api_reached_is_denied(p->c) && other_is_open;
}

static bool has_clients(const struct pair *p)
{
    return transfers_answered_within(silence_ms(p)) || transfers_progress();
}

/* Behind an inbound firewall this host would take over, and then serve nobody. If its firewall also
 * keeps it from the data port, the other host may be unable to tell it so. Then only a client that
 * has come since the leader was lost proves the opposite. */
static bool seems_shut_in(const struct pair *p)
{
    return is_told_shut_in(p) || (reach_is_filtered(p->c, REACH_DATA) && !has_clients(p));
}

/* After a takeover by this host, nobody would take uploads. */
static bool only_other_stores(const struct pair *p)
{
    return health_report(p->c, p->c->o.self)->cannot.store &&
           !health_report(p->c, raft_id_host(p->now.other))->cannot.store;
}

/* This host would serve nothing, and may not even start again after its takeover. */
static bool reads_no_images(const struct pair *p)
{
    return health_report(p->c, p->c->o.self)->cannot.serve;
}

/* The other host still gives signs of life, and the operator had better take over there. */
static bool only_other_is_of_use(const struct pair *p)
{
    return (is_told_shut_in(p) && !has_clients(p)) ||
           (p->fencing.unanswered == 0 && only_other_stores(p));
}

/* The second host comes after the first one anyway. But the first one may wait for the link between
 * them, and then a second one that no client can reach must wait longer. */
static bool lets_turn_pass(const struct pair *p)
{
    const struct fencing *f = &p->fencing;
    if (f->back_ms != 0 && cluster_now(p->c) - f->back_ms < MARGIN_MS) {
        return true; /* the hosts are probably about to meet */
    }
    if (reads_no_images(p) || (!p->other.fences && only_other_is_of_use(p))) {
        return true;
    }
    if (f->turn == 0 && is_first(p) && p->other.fences &&
        (seems_shut_in(p) || client_network_seems_lost(p->c) || only_other_stores(p))) {
        return true;
    }
    return f->turn == 0 && f->worst_link >= (is_first(p) ? LINK_LOST_PEER : LINK_LOST_CLIENTS);
}

/* --- turns ---------------------------------------------------------------------------------- */

static void looked(struct cluster *c, void *arg, int status, json_t *result)
{
    (void)result;
    note_ping(arg, status);
    c->pair->fencing.looking = false;
}

/* Returns whether the look is over. It takes only a part of the margin between the turns. */
static bool look_again(struct pair *p)
{
    struct fencing *f = &p->fencing;
    if (f->last_look_ms == 0) {
        f->last_look_ms = cluster_now(p->c);
        f->looking = true;
        cluster_peer(p->c, raft_id_host(p->now.other), PEER_PING, json_object(), LOOK_MS, looked,
                     p);
    }
    return !f->looking || cluster_now(p->c) - f->last_look_ms >= LOOK_MS / 2;
}

static void take_turn(struct pair *p, uint64_t silent_ms)
{
    struct fencing *f = &p->fencing;
    bool late = p->other.fences && silent_ms > due_ms(p) + MARGIN_MS / 2;
    bool passes = lets_turn_pass(p);
    f->turn++;
    if (passes) {
        log_warn("cluster",
                 "this host %s, so it waits another %llu s before it switches the other host off",
                 reads_no_images(p)                ? "cannot read its image disks"
                 : f->worst_link != LINK_LOST_NONE ? "lost a network link"
                 : client_network_seems_lost(p->c) ? "seems to have lost the clients' VLAN"
                 : seems_shut_in(p)                ? "seems to be behind a firewall"
                 : only_other_stores(p)            ? "cannot store images"
                                                   : "gets answers again",
                 (unsigned long long)((due_ms(p) > silent_ms ? due_ms(p) - silent_ms : 0) / 1000));
    } else if (!late) { /* otherwise the call could reach into the other host's turn */
        f->calling = true;
        f->term = p->now.term;
        call_start(p, &f->call, p->o.fence_timeout_ms, 0, fenced);
        log_warn("cluster", "host %s has been silent for %llu s: fence_hook switches it off",
                 f->call.host, (unsigned long long)(silent_ms / 1000));
    }
}

/* When a broken link returns for a moment, TCP delivers old heartbeats of a leader that has long
 * stepped down. Only the follower sees them. So a leader that comes back in the same term ends the
 * silence only when its messages have kept coming for a while. */
static bool has_working_leader(struct pair *p)
{
    struct fencing *f = &p->fencing;
    if (p->now.leader == 0) {
        f->again_ms = 0;
        return false;
    }
    if (p->now.term != f->led_term || cluster_now(p->c) - f->led_ms < MARGIN_MS / 2) {
        return true;
    }
    f->back_ms = cluster_now(p->c);
    f->again_ms = f->again_ms != 0 ? f->again_ms : f->back_ms;
    return p->now.heard_ms >= f->again_ms + LOOK_MS;
}

void fence_tick(struct cluster *c)
{
    struct pair *p = c->pair;
    struct fencing *f = &p->fencing;
    if (has_working_leader(p)) {
        f->led_ms = cluster_now(c);
        f->led_term = p->now.term;
        f->again_ms = 0;
        f->failed = false;
        f->link = f->worst_link = LINK_LOST_NONE;
        f->back_ms = 0;
        f->missed = f->heard = false;
        f->unanswered = 0;
    }
    if (silence_ms(p) < first_ms(p)) {
        f->turn = 0;
    }
    try_hook(p);
    bool waits_for_disk = p->now.other != 0 && p->now.leader == 0 && p->now.disk_wait_ms != 0;
    if (p->o.fence != NULL && (may_fence(c) || waits_for_disk)) {
        probe_links_and_other(p);
    }
    if (f->calling) {
        atomic_store(&f->call.canceled, !still_alone(p));
        return;
    }
    if (f->confirmed_ms != 0) {
        conclude(p);
        return;
    }
    uint64_t silent_ms = silence_ms(p);
    if (p->o.fence == NULL || silent_ms < due_ms(p) || !may_fence(c)) {
        f->last_look_ms = 0;
        return;
    }
    if (look_again(p)) {
        f->last_look_ms = 0;
        take_turn(p, silent_ms);
    }
}

void fence_close(struct cluster *c)
{
    atomic_store(&c->pair->fencing.call.canceled, true);
    atomic_store(&c->pair->fencing.question.canceled, true);
}
