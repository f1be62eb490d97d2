/* A move of the address cuts the transfers that run there, and a change of leader holds up all
 * changes. So a move that nobody has asked for must help somebody:
 *
 *   - another host ranks better, and has fresh evidence that it lacks the flaw;
 *   - that has been so for a while. Hosts notice a shared fault, and its end, seconds apart;
 *   - transfers that make progress have had as much time as docs/guarantees.md leaves them. A drain
 *     is in no hurry, so the holder then waits for all of them, as at a planned stop;
 *   - the move can be completed. The holder gives the address up before the grant is submitted, so
 *     a trial must just have been committed.
 *
 * Invariant: one move is chosen at a time, and none while another one runs. The exception is a
 * leader that stalls all changes: its grant would never end, so it hands over nevertheless. */
#include "cluster/move_choice.h"

#include "cluster/lease_delay.h"
#include "tessera/model/silence.h"

enum {
    MOMENT_MS = 2 * REPORT_EVERY_MS,
    /* By then a host on the same SAN reports the hang too. */
    HANG_LASTS_MS = 7000,
    SHORT_WAIT_MS = 5000,     /* for a fault that is found at once, and may cost clients 10 s */
    LONG_WAIT_MS = 12000,     /* for one that is found within 15 s, and may cost them 30 s */
    DEAF_WAIT_MS = 3000,      /* for one that is found within 5 s, and may cost them 10 s */
    FROZEN_MS = 12000,        /* a log write that takes so long is more than a few slow syncs */
    KEYSTONE_WAIT_MS = 80000, /* from the last success; the fault may cost clients 90 s */
    DELAY_LASTS_MS = 8000,    /* longer than a burst of traffic fills a link's queue */
    GAPS_LAST_MS = 15000,
    DELAY_WAIT_MS = 40000, /* for a delay, which is found within 15 s and may cost clients 60 s */
    STUCK_MS = 60000,
    SLOWER_TIMES = 4,
    CATCH_UP_ENTRIES = 100, /* a voter gets so many within the time of a handover */
    LOG_WAITS = FLAW_SLOW_LOG | FLAW_SYSTEM_DISK_HANGS,
    STALLS_CHANGES = LOG_WAITS | FLAW_NO_COMMIT | FLAW_CUT_OFF,
};

_Static_assert((int)GAPS_LAST_MS > (int)LEASE_DELAY_CALM_MS,
               "gaps that a former leader has caused must not move the address");
_Static_assert(GAPS_LAST_MS + DELAY_WAIT_MS < 60000, "a delay may cost clients a minute");

/* How the leader knows that a move can be completed. */
enum proof {
    BY_TRIAL,
    BY_OTHERS, /* it cannot commit, but a majority can without it */
    BY_NOTHING,
};

/* The first rule that is due wins. The probes of the networks have waited before they name a flaw,
 * so those flaws need not last here. */
static const struct rule {
    enum duty duty;
    unsigned flaw;               /* of the host that has the duty; 0: see applies_to */
    unsigned lasts_ms, waits_ms; /* the second applies while the move would cost clients */
    enum proof proof;
    enum move_cause cause;
    const char *why;
} rules[MOVE_RULES] = {
    [RULE_LEADER_CUT_OFF] = {DUTY_LEAD, FLAW_CUT_OFF, 0, 0, BY_NOTHING,
                             .why = "this host cannot exchange data with most voters"},
    [RULE_LEADER_FULL] = {DUTY_LEAD, FLAW_NO_COMMIT, 0, 0, BY_OTHERS,
                          .why = "this host's disk is full"},
    [RULE_LEADER_HANGS] = {DUTY_LEAD, FLAW_SYSTEM_DISK_HANGS, MOMENT_MS, HANG_LASTS_MS, BY_OTHERS,
                           .why = "this host's disk hangs"},
    [RULE_LEADER_SLOW] = {DUTY_LEAD, FLAW_SLOW_LOG, MOMENT_MS, LONG_WAIT_MS + SHORT_WAIT_MS,
                          BY_OTHERS, .why = "the disk of this host's log is slow"},
    [RULE_LEADER_REMOVED] = {DUTY_LEAD, FLAW_REMOVED, 0, 0, BY_NOTHING,
                             .why = "this host was removed"},
    [RULE_LEADER_DAMAGED] = {DUTY_LEAD, FLAW_DAMAGED, 0, 0, BY_NOTHING,
                             .why = "the store of this host is damaged"},
    [RULE_LEADER_CLOSED] = {DUTY_LEAD, FLAW_CLOSED, SHORT_WAIT_MS, 0, BY_TRIAL,
                            .why = "no other host can send to this one's data port"},
    [RULE_LEADER_DELAYED] = {DUTY_LEAD, 0, DELAY_LASTS_MS, 0, BY_NOTHING,
                             .why = "this host's messages take much longer than those of others"},
    [RULE_BORROWER] = {DUTY_HOLD_ADDRESS, .proof = BY_NOTHING, .cause = MOVE_BORROWED},
    [RULE_HOLDER_NO_ADDRESS] = {DUTY_HOLD_ADDRESS, FLAW_NO_ADDRESS, 0, SHORT_WAIT_MS, BY_TRIAL,
                                .cause = MOVE_NO_ADDRESS, .why = "cannot take the virtual IP"},
    [RULE_HOLDER_UNREACHABLE] = {DUTY_HOLD_ADDRESS, FLAW_UNREACHABLE, 0, 0, BY_TRIAL,
                                 .cause = MOVE_OUT_OF_REACH, .why = "cannot be reached at its API"},
    [RULE_HOLDER_HALTED] = {DUTY_HOLD_ADDRESS, FLAW_HALTED, 0, 0, BY_TRIAL, .cause = MOVE_NO_COMMIT,
                            .why = "has a failed system disk"},
    [RULE_HOLDER_FULL] = {DUTY_HOLD_ADDRESS, FLAW_NO_COMMIT, MOMENT_MS, SHORT_WAIT_MS, BY_TRIAL,
                          .cause = MOVE_NO_COMMIT, .why = "cannot write changes"},
    [RULE_HOLDER_DEAF] = {DUTY_HOLD_ADDRESS, FLAW_DEAF, 0, DEAF_WAIT_MS, BY_TRIAL,
                          .cause = MOVE_DEAF, .why = "has a blocked consensus port"},
    [RULE_HOLDER_HANGS] = {DUTY_HOLD_ADDRESS, FLAWS_DISK_HANGS, HANG_LASTS_MS, LONG_WAIT_MS,
                           BY_TRIAL, .cause = MOVE_HUNG_DISK, .why = "has a disk that hangs"},
    [RULE_HOLDER_ISOLATED] = {DUTY_HOLD_ADDRESS, FLAW_ISOLATED, 0, LONG_WAIT_MS, BY_TRIAL,
                              .cause = MOVE_ISOLATED, .why = "cannot send image data to others"},
    [RULE_HOLDER_NO_KEYSTONE] = {DUTY_HOLD_ADDRESS, FLAW_NO_KEYSTONE, 0, 0, BY_TRIAL,
                                 .cause = MOVE_NO_KEYSTONE, .why = "cannot use Keystone"},
    [RULE_HOLDER_DELAYED] = {DUTY_HOLD_ADDRESS, 0, GAPS_LAST_MS, DELAY_WAIT_MS, BY_TRIAL,
                             .cause = MOVE_DELAYED, .why = "answers too slowly"},
    [RULE_HOLDER_TOO_OLD] = {DUTY_HOLD_ADDRESS, FLAW_TOO_OLD, 0, LONG_WAIT_MS, BY_TRIAL,
                             .cause = MOVE_TOO_OLD, .why = "runs too old a version"},
    [RULE_HOLDER_IN_MAINTENANCE] = {DUTY_HOLD_ADDRESS, FLAW_MAINTENANCE, 0, 0, BY_NOTHING,
                                    .cause = MOVE_MAINTENANCE, .why = "is in maintenance"},
    [RULE_HOLDER_DRAINED] = {DUTY_HOLD_ADDRESS, FLAW_DRAINED, 0, 0, BY_NOTHING,
                             .cause = MOVE_MAINTENANCE, .why = "is drained"},
    [RULE_LEADER_GIVES_VOTE] = {DUTY_LEAD, MOVE_GIVES_VOTE, 0, 0, BY_NOTHING,
                                .why = "this host is about to give its vote away"},
    [RULE_LEADER_WITNESS] = {DUTY_LEAD, FLAW_WITNESS, 0, 0, BY_TRIAL,
                             .why = "this host is a witness"},
};

static bool is(const struct rule *r, enum move_rule name)
{
    return r == &rules[name];
}

static const struct move_host *find(const struct move_view *v, uint64_t id)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->hosts[i].id == id) {
            return &v->hosts[i];
        }
    }
    return NULL;
}

static bool is_about_delay(const struct rule *r)
{
    return is(r, RULE_LEADER_DELAYED) || is(r, RULE_HOLDER_DELAYED);
}

static bool is_delayed(enum duty duty, const struct move_host *h)
{
    return h->delay >= (duty == DUTY_LEAD ? DELAY_TOO_LONG_TO_LEAD : DELAY_TOO_LONG_TO_HOLD);
}

static bool applies_to(const struct rule *r, const struct move_host *h)
{
    if (is_about_delay(r)) {
        return is_delayed(r->duty, h);
    }
    return is(r, RULE_BORROWER) || (h->flaws & r->flaw) != 0;
}

/* The ranks of fitness.c are doubled here, to make room for a delay. That is worse than a slow log
 * or a drain, which have the first rank there, and better than any other flaw. */
enum { DELAY_RANK = 3 };

static unsigned rank_of_flaws(const struct rule *r, unsigned flaws)
{
    return 2 * fitness_rank(r->duty, flaws);
}

/* The silence of the others is the fault of a leader that is cut off. */
static unsigned rank_of(const struct rule *r, const struct move_host *h)
{
    unsigned excused = is(r, RULE_LEADER_CUT_OFF) && h->only_votes ? FLAW_UNHEARD : 0;
    unsigned rank = rank_of_flaws(r, h->flaws & ~excused);
    return is_delayed(r->duty, h) && rank < DELAY_RANK ? DELAY_RANK : rank;
}

static bool is_much_faster(const struct move_host *h, const struct move_host *than)
{
    return h->sync_ms * SLOWER_TIMES <= than->sync_ms;
}

/* A better host has a lower rank than this. A holder that is deaf or too old still serves
 * downloads, so it is no worse than one that cannot commit, although it would never be given the
 * address. */
static unsigned rank_to_beat(const struct rule *r)
{
    if (is_about_delay(r)) {
        return DELAY_RANK;
    }
    bool still_serves = is(r, RULE_HOLDER_DEAF) || is(r, RULE_HOLDER_TOO_OLD);
    return rank_of_flaws(r, still_serves ? FLAW_NO_COMMIT : r->flaw);
}

/* A host that has just failed with Keystone is not demoted yet. But it is no remedy for that fault,
 * nor for a lesser one of a holder that can use Keystone. */
static bool would_lack_keystone(const struct rule *r, const struct move_host *from,
                                const struct move_host *to)
{
    return (to->flaws & FLAW_KEYSTONE_FAILS) != 0 &&
           rank_to_beat(r) <= rank_of_flaws(r, FLAW_NO_KEYSTONE) &&
           (is(r, RULE_HOLDER_NO_KEYSTONE) || (from->flaws & FLAW_KEYSTONE_FAILS) == 0);
}

/* The holder renews its lease at the leader's data port. If nobody gets through to that, only a
 * host that can become the leader would keep the address. */
static bool could_renew(const struct move_view *v, const struct move_host *h)
{
    const struct move_host *leader = find(v, v->leader);
    return h->voter || leader == NULL || (leader->flaws & FLAW_CLOSED) == 0;
}

static bool would_help(const struct move_view *v, const struct rule *r,
                       const struct move_host *from, const struct move_host *to)
{
    if (is(r, RULE_BORROWER)) {
        return to->borrows && rank_of(r, to) == 0;
    }
    /* A leader that cannot commit may never have got a report. */
    if (is(r, RULE_LEADER_GIVES_VOTE)) {
        return to->succeeds &&
               ((to->flaws & FLAW_UNHEARD) == 0 || (from->flaws & FLAW_NO_COMMIT) != 0);
    }
    if (would_lack_keystone(r, from, to)) {
        return false;
    }
    bool about_disks = (r->flaw & (FLAWS_DISK_HANGS | FLAW_SLOW_LOG)) != 0;
    if (rank_of(r, to) >= rank_to_beat(r) ||
        (about_disks && (to->flaws & FLAW_DISK_IN_DOUBT) != 0)) {
        return false;
    }
    if (r->duty == DUTY_HOLD_ADDRESS) { /* it must apply the grant, and stay */
        return fitness_allows(DUTY_COMMIT, to->flaws) && (to->flaws & FLAW_STOPPING) == 0 &&
               could_renew(v, to);
    }
    /* While changes keep coming, a delayed leader always has some answers still to get. */
    uint64_t may_lack = is(r, RULE_LEADER_DELAYED) ? CATCH_UP_ENTRIES : 0;
    return to->voter && (!is(r, RULE_LEADER_SLOW) || is_much_faster(to, from)) &&
           to->log_index + may_lack >= v->commit_index;
}

static bool is_better(const struct rule *r, const struct move_host *a, const struct move_host *b)
{
    if (rank_of(r, a) != rank_of(r, b)) {
        return rank_of(r, a) < rank_of(r, b);
    }
    if (r->duty == DUTY_LEAD && a->log_index != b->log_index) {
        return a->log_index > b->log_index;
    }
    unsigned a_serves = fitness_rank(DUTY_SERVE, a->flaws),
             b_serves = fitness_rank(DUTY_SERVE, b->flaws);
    if (r->duty == DUTY_HOLD_ADDRESS && a_serves != b_serves) {
        return a_serves < b_serves;
    }
    return a->id < b->id;
}

static uint64_t successor(const struct move_view *v, const struct rule *r,
                          const struct move_host *from)
{
    const struct move_host *best = NULL;
    for (size_t i = 0; i < v->count; i++) {
        const struct move_host *h = &v->hosts[i];
        if (h != from && would_help(v, r, from, h) && (best == NULL || is_better(r, h, best))) {
            best = h;
        }
    }
    return best != NULL ? best->id : 0;
}

/* A new leader needs a majority that stores its first entry. If that must include @from, as with
 * two hosts, the election waits for the same disk. A backup's freeze would then leave the cluster
 * without a leader, and get a host fenced. That is right only for a disk that is stuck. */
static bool majority_can_commit(const struct move_view *v, const struct rule *r,
                                const struct move_host *from)
{
    unsigned voters = 0, able = 0;
    bool log_waits = r->proof == BY_OTHERS && (r->flaw & LOG_WAITS) != 0;
    for (size_t i = 0; i < v->count; i++) {
        const struct move_host *h = &v->hosts[i];
        bool as_slow = log_waits && (h->flaws & FLAW_SLOW_LOG) != 0 && !is_much_faster(h, from);
        voters += h->voter;
        able += h->voter && fitness_allows(DUTY_COMMIT, h->flaws) && !as_slow &&
                (h != from || r->proof == BY_TRIAL);
    }
    return able * 2 > voters || (log_waits && from->sync_ms >= STUCK_MS);
}

/* Whether the move would help now. A damaged store can only be rebuilt from another leader, so any
 * voter will do for that. */
static bool has_case(const struct move_view *v, const struct rule *r, const struct move_host *from,
                     uint64_t *to_out)
{
    if (from == NULL || !applies_to(r, from)) {
        return false;
    }
    *to_out = successor(v, r, from);
    return (*to_out != 0 || is(r, RULE_LEADER_DAMAGED)) &&
           (r->proof == BY_NOTHING || majority_can_commit(v, r, from));
}

static bool costs_clients(const struct move_view *v, const struct rule *r,
                          const struct move_host *from, const struct move_case *k)
{
    /* A host whose disk is slow or frozen needs long to store the next term, and makes no changes
     * for its clients until then. */
    if (r->duty == DUTY_LEAD) {
        return v->virtual_ip && from->id == v->holder;
    }
    if (is(r, RULE_HOLDER_DELAYED)) { /* its transfers often stand still for a moment */
        return from->serving || from->transfers;
    }
    /* Transfers stand still while a link is down, but they outlast one that only blinks. */
    return from->serving || (is(r, RULE_HOLDER_NO_ADDRESS) && k->was_serving);
}

/* Clients of the virtual IP wait for the holder's disk whoever leads, and the election could fail
 * their uploads. So a holder whose log is only slow keeps the lead until its transfers have ended.
 * Running transfers need no Keystone, so they get all the time that new clients can spare. */
static bool spares_transfers(const struct move_view *v, const struct rule *r,
                             const struct move_host *from)
{
    if (is(r, RULE_HOLDER_NO_KEYSTONE)) {
        return (from->transfers || from->serving) && from->keystone_age_ms < KEYSTONE_WAIT_MS;
    }
    return is(r, RULE_LEADER_SLOW) && v->virtual_ip && from->id == v->holder && from->transfers &&
           from->sync_ms < FROZEN_MS;
}

static bool is_due(const struct move_view *v, const struct rule *r, const struct move_host *from,
                   const struct move_case *k)
{
    uint64_t age_ms = v->now_ms - k->since_ms;
    /* Nobody can renew a lease at such a leader, and it cannot serve clients itself. */
    bool urgent =
        is(r, RULE_LEADER_CLOSED) && (from->flaws & FLAW_UNREACHABLE) != 0 && from->id != v->holder;
    if ((age_ms < r->lasts_ms && !urgent) ||
        (costs_clients(v, r, from, k) && age_ms < r->waits_ms) || spares_transfers(v, r, from) ||
        v->leadership_moves) {
        return false;
    }
    if (r->duty == DUTY_HOLD_ADDRESS) {
        return !v->address_moves;
    }
    return !v->keeps_lead && (!v->address_moves || (r->flaw & from->flaws & STALLS_CHANGES) != 0);
}

/* A trial may have been committed just because the disk is back. So its host must say once more
 * that it hangs. */
static bool awaits_report(const struct move_view *v, const struct rule *r,
                          const struct move_host *from)
{
    return is(r, RULE_HOLDER_HANGS) && from->report_ms < v->proven_ms &&
           (from->flaws & FLAW_UNHEARD) == 0;
}

/* An idle log goes on looking slow after a freeze has ended. So while the leader waits, it commits
 * a trial in each round, which measures all logs again. */
static bool measures_again(const struct move_view *v, const struct rule *r)
{
    return is(r, RULE_LEADER_SLOW) && !v->keeps_lead && !v->leadership_moves &&
           v->now_ms - v->proven_ms >= MOMENT_MS / 10;
}

static bool awaits_finish(const struct move_view *v, const struct rule *r)
{
    return is(r, RULE_HOLDER_DRAINED) && v->virtual_ip && v->finished != v->holder;
}

static struct move_choice move_by(enum move_rule rule, uint64_t to)
{
    const struct rule *r = &rules[rule];
    return (struct move_choice){.step = r->duty == DUTY_LEAD ? CHOICE_LEADERSHIP : CHOICE_ADDRESS,
                                .rule = rule,
                                .to = to,
                                .flaw = r->flaw,
                                .cause = r->cause,
                                .why = r->why};
}

struct move_choice move_choice_next(const struct move_view *view, struct move_memory *memory)
{
    struct move_choice choice = {.step = CHOICE_NOTHING};
    bool proven = view->proven_ms != 0 && view->now_ms - view->proven_ms <= MOMENT_MS;
    for (enum move_rule i = 0; i < MOVE_RULES; i++) {
        const struct rule *r = &rules[i];
        bool leads = r->duty == DUTY_LEAD;
        const struct move_host *from = find(view, leads ? view->leader : view->holder);
        struct move_case *k = &memory->cases[i];
        uint64_t to = 0;
        if (!has_case(view, r, from, &to)) {
            k->from = 0;
            continue;
        }
        if (k->from != from->id) {
            *k = (struct move_case){from->id, view->now_ms, from->serving};
        }
        if (choice.step > CHOICE_TRIAL_COMMIT) {
            continue;
        }
        bool due = is_due(view, r, from, k);
        if (due ? r->proof == BY_TRIAL && !proven : measures_again(view, r)) {
            choice.step = CHOICE_TRIAL_COMMIT;
        } else if (due && awaits_finish(view, r)) {
            choice.finish_transfers = true;
        } else if (due && !awaits_report(view, r, from)) {
            choice = move_by(i, to);
        }
    }
    return choice;
}

/* A borrower would yield to the new holder, so its rule does not count. */
struct move_choice move_choice_after(const struct move_view *view, uint64_t holder)
{
    for (enum move_rule i = 0; i < MOVE_RULES; i++) {
        uint64_t to = 0;
        if (rules[i].duty == DUTY_HOLD_ADDRESS && i != RULE_BORROWER &&
            has_case(view, &rules[i], find(view, holder), &to)) {
            return move_by(i, to);
        }
    }
    return (struct move_choice){.step = CHOICE_NOTHING};
}

uint64_t move_choice_next_leader(const struct move_view *view)
{
    const struct rule *r = &rules[RULE_LEADER_REMOVED]; /* that leader has no choice either */
    const struct move_host *best = NULL;
    unsigned worst_rank = 0;
    for (const struct move_host *h = view->hosts; h < view->hosts + view->count; h++) {
        uint64_t may_lack = (h->flaws & FLAW_SLOW_LOG) != 0 ? 0 : CATCH_UP_ENTRIES;
        if (h->voter && h->id != view->leader && h->log_index + may_lack >= view->commit_index) {
            best = best == NULL || is_better(r, h, best) ? h : best;
            worst_rank = rank_of(r, h) > worst_rank ? rank_of(r, h) : worst_rank;
        }
    }
    return best != NULL && rank_of(r, best) < worst_rank ? best->id : 0;
}
