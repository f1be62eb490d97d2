/* Linearizable reads by read index.
 *
 * While leading, a round takes the commit index c and asks all voters of the newest membership
 * whether our term is still theirs. If a majority says yes to a question that was sent after c was
 * taken, c is the read index. The reason: a newer leader needs votes in a higher term from a
 * majority. Some host is in both majorities, and it would have answered with the higher term.
 *
 * There is one round at a time, and reads that arrive meanwhile join the next one. A host that does
 * not lead has one open question to the leader, and later reads join the next question. Each tick
 * sends lost messages again, and after any change of leader everything starts over. No clock is
 * involved.
 *
 * The caller of a read that fails may give its client outdated data. So a read's timeout counts
 * only silence (patience.c). While there is progress, it waits up to CATCH_UP_MS for the index, and
 * as long again until that is applied. If nothing at all comes of such waits, the link or the disk
 * is broken rather than slow, and reads get only their own timeout until it works again. */
#include <string.h>

#include "consensus/host.h"

struct read_private {
    struct list link;
    uint64_t began_ms; /* a time of patience_now, like the next */
    uint64_t
        step_ms; /* since when it waits for the leader's answer, or for the index to be applied */
    uint64_t index;
    int status;
};
_Static_assert(sizeof(struct read_private) <= sizeof(((struct consensus_read *)0)->state),
               "consensus_read: private part too small");

static struct consensus_read *read_of(struct list *link)
{
    return (struct consensus_read *)(void *)((char *)link - offsetof(struct consensus_read, state));
}

static struct read_private *private_of(struct consensus_read *req)
{
    return (struct read_private *)(void *)req->state;
}

static void read_finish(struct consensus *c, struct consensus_read *req, int status)
{
    struct read_private *p = private_of(req);
    list_remove(&p->link);
    c->reads.count--;
    req->cb(req, status);
}

/* A caller that waits as long as for a change has no outdated answer to fall back on. */
static bool precedes_change(const struct consensus_read *req)
{
    return req->timeout_ms >= CHANGE_TIMEOUT_MS;
}

void consensus_read_index(struct consensus *c, struct consensus_read *req)
{
    struct read_private *p = private_of(req);
    memset(p, 0, sizeof *p);
    p->began_ms = p->step_ms = patience_now(c);
    c->reads.count++;
    if (c->closing || c->fatal || c->reads.count > READS_MAX ||
        patience_is_over(c, precedes_change(req))) {
        p->status = c->reads.count > READS_MAX ? TSR_EBUSY
                    : c->closing               ? TSR_ECANCELED
                                               : TSR_ENOQUORUM;
        list_push(&c->reads.failed, &p->link);
    } else {
        list_push(&c->reads.fresh, &p->link);
    }
    host_pump_later(c);
}

void read_init(struct consensus *c)
{
    list_init(&c->reads.fresh);
    list_init(&c->reads.asked);
    list_init(&c->reads.waiting);
    list_init(&c->reads.failed);
    uint64_t seq;
    loop_random(c->options.loop, &seq, sizeof seq);
    /* so that numbers differ from those before a restart */
    c->reads.ask_seq = c->reads.round_seq = seq >> 1;
}

/* The requests of the present question or round wait until the index is applied, or start over
 * (@index 0). */
static void read_settle(struct consensus *c, uint64_t index)
{
    struct list *link;
    struct list again;
    list_init(&again);
    c->reads.unanswered = c->reads.unanswered && index == 0;
    while ((link = list_pop(&c->reads.asked))) {
        struct read_private *p = private_of(read_of(link));
        p->index = index;
        p->step_ms = index ? patience_now(c) : p->step_ms;
        list_push(index ? &c->reads.waiting : &again, link);
    }
    list_splice(&again, &c->reads.fresh);
    list_splice(&c->reads.fresh, &again);
}

/* --- the leader ------------------------------------------------------------------------------- */

static void round_send(struct consensus *c)
{
    struct reads *r = &c->reads;
    struct message m = {.kind = MESSAGE_CONFIRM,
                        .confirm = {.term = r->round_term, .seq = r->round_seq}};
    const struct conf *conf = core_conf(c->core);
    for (unsigned i = 0; i < conf->count; i++) {
        uint64_t id = conf->members[i].id;
        bool known = id == c->options.self || conf->members[i].role != CONSENSUS_VOTER;
        for (unsigned k = 0; k < r->confirmed_count && !known; k++) {
            known = r->confirmed[k] == id;
        }
        if (!known) {
            host_send(c, id, &m);
        }
    }
    r->round_ms = host_now(c);
}

static void reply_ask(struct consensus *c, const struct read_ask *ask, bool ok, uint64_t index)
{
    struct message m = {.kind = MESSAGE_READ_REPLY,
                        .read_reply = {.seq = ask->seq, .ok = ok, .index = index}};
    host_send(c, ask->from, &m);
}

static void round_check(struct consensus *c)
{
    struct reads *r = &c->reads;
    const struct conf *conf = core_conf(c->core);
    unsigned yes = 0;
    for (unsigned i = 0; i < conf->count; i++) {
        const struct consensus_member *m = &conf->members[i];
        bool said = m->id == c->options.self;
        for (unsigned k = 0; k < r->confirmed_count && !said; k++) {
            said = r->confirmed[k] == m->id;
        }
        yes += said && m->role == CONSENSUS_VOTER;
    }
#ifdef TSR_BREAK_READ_CONFIRM
    yes = conf->count;
#endif
    if (yes <= conf_voters(conf) / 2) {
        return;
    }
    r->round = false;
    unsigned kept = 0;
    for (unsigned i = 0; i < r->ask_count; i++) {
        if (r->asks[i].in_round) {
            reply_ask(c, &r->asks[i], true, r->round_index);
        } else {
            r->asks[kept++] = r->asks[i];
        }
    }
    r->ask_count = kept;
    read_settle(c, r->round_index);
}

static void round_start(struct consensus *c)
{
    struct reads *r = &c->reads;
    uint64_t first = core_leader_index(c->core);
    if (r->round || (list_empty(&r->fresh) && r->ask_count == 0) || first == 0 ||
        core_commit(c->core) < first || core_blocked(c->core)) {
        return;
    }
    r->round = true;
    r->round_seq++;
    r->round_term = core_term(c->core);
    r->round_index = core_commit(c->core);
    r->confirmed_count = 0;
    for (unsigned i = 0; i < r->ask_count; i++) {
        r->asks[i].in_round = true;
    }
    list_splice(&r->asked, &r->fresh);
    round_send(c);
    round_check(c);
}

static void round_confirmed(struct consensus *c, uint64_t from, const struct message *m)
{
    struct reads *r = &c->reads;
    if (!r->round || m->confirm.seq != r->round_seq || m->confirm.term != r->round_term ||
        core_term(c->core) != r->round_term || core_state(c->core) != CONSENSUS_LEADER ||
        r->confirmed_count == MEMBERS_MAX) {
        return; /* another term: this host does not lead any more, or not for long */
    }
    for (unsigned k = 0; k < r->confirmed_count; k++) {
        if (r->confirmed[k] == from) {
            return;
        }
    }
    r->confirmed[r->confirmed_count++] = from;
    round_check(c);
}

static void read_asked(struct consensus *c, uint64_t from, const struct message *m)
{
    struct reads *r = &c->reads;
    struct read_ask ask = {.from = from, .seq = m->read_ask.seq};
    if (core_state(c->core) != CONSENSUS_LEADER) {
        reply_ask(c, &ask, false, 0);
        return;
    }
    for (unsigned i = 0; i < r->ask_count; i++) {
        if (r->asks[i].from == from) {
            if (r->asks[i].seq != ask.seq) {
                r->asks[i] = ask;
            }
            return;
        }
    }
    if (r->ask_count < MEMBERS_MAX) {
        r->asks[r->ask_count++] = ask;
    }
}

/* --- the others ------------------------------------------------------------------------------- */

static void ask_send(struct consensus *c)
{
    struct message m = {.kind = MESSAGE_READ_ASK, .read_ask.seq = c->reads.ask_seq};
    c->reads.ask_ms = host_now(c);
    host_send(c, c->reads.ask_to, &m);
}

static void ask_start(struct consensus *c)
{
    struct reads *r = &c->reads;
    uint64_t leader = core_leader(c->core);
    if (r->ask_to || list_empty(&r->fresh) || leader == 0 || leader == c->options.self) {
        return;
    }
    list_splice(&r->asked, &r->fresh);
    r->ask_seq++;
    r->ask_to = leader;
    ask_send(c);
}

static void ask_replied(struct consensus *c, uint64_t from, const struct message *m)
{
    struct reads *r = &c->reads;
    if (from != r->ask_to || m->read_reply.seq != r->ask_seq) {
        return;
    }
    if (m->read_reply.ok && m->read_reply.index) {
        r->ask_to = 0;
        read_settle(c, m->read_reply.index);
    } else {
        /* that host does not lead, so wait a tick, or until the leader is known */
        r->ask_ms = host_now(c);
    }
}

/* --- both ------------------------------------------------------------------------------------- */

void read_message(struct consensus *c, uint64_t from, const struct message *m)
{
    switch (m->kind) {
    case MESSAGE_READ_ASK:
        read_asked(c, from, m);
        break;
    case MESSAGE_READ_REPLY:
        ask_replied(c, from, m);
        break;
    case MESSAGE_CONFIRM:
        if (!core_blocked(c->core)) {
            /* we only tell terms that are durable; the host will ask again */
            struct message reply = {.kind = MESSAGE_CONFIRM_REPLY,
                                    .confirm = {.term = core_term(c->core), .seq = m->confirm.seq}};
            host_send(c, from, &reply);
        }
        break;
    case MESSAGE_CONFIRM_REPLY:
        round_confirmed(c, from, m);
        break;
    default:
        break;
    }
}

void read_leader_changed(struct consensus *c)
{
    struct reads *r = &c->reads;
    r->round = false;
    r->ask_to = 0;
    for (unsigned i = 0; i < r->ask_count; i++) {
        reply_ask(c, &r->asks[i], false, 0);
    }
    r->ask_count = 0;
    read_settle(c, 0);
}

void read_disconnected(struct consensus *c, uint64_t from)
{
    struct reads *r = &c->reads;
    for (unsigned i = 0; i < r->ask_count; i++) {
        if (r->asks[i].from == from) {
            r->asks[i] = r->asks[--r->ask_count];
            break;
        }
    }
}

void read_pump(struct consensus *c)
{
    struct reads *r = &c->reads;
    if (core_state(c->core) == CONSENSUS_LEADER) {
        /* The voters that the round waits for may have lost their votes, and never answer. */
        if (r->round && r->round_term == core_term(c->core)) {
            round_check(c);
        }
        round_start(c);
    } else {
        ask_start(c);
    }
    list_each(link, &r->waiting)
    {
        if (read_of(link)->confirm_only || private_of(read_of(link))->index <= c->applied) {
            list_remove(link);
            list_push(&r->failed, link); /* ended, with status 0 */
        }
    }
    if (!list_empty(&r->failed)) {
        read_failed(c);
    }
}

static bool awaits_index(struct consensus *c, struct consensus_read *req, uint64_t timeout_ms)
{
    struct read_private *p = private_of(req);
    uint64_t now = patience_now(c);
    if (precedes_change(req) && core_leader(c->core) == 0) {
        p->step_ms = now; /* the next leader gets its own time */
        return now - p->began_ms < CHANGE_PATIENCE_MS;
    }
    if (now - p->step_ms >= CATCH_UP_MS) {
        c->reads.unanswered = true;
        return false;
    }
    return now - c->patience.progress_ms < timeout_ms &&
           (precedes_change(req) || !c->reads.unanswered);
}

static bool awaits_apply(struct consensus *c, struct consensus_read *req)
{
    struct read_private *p = private_of(req);
    uint64_t now = patience_now(c);
    bool in_time = precedes_change(req) ? now - p->began_ms < CHANGE_PATIENCE_MS
                                        : now - p->step_ms < CATCH_UP_MS;
    return in_time && now - c->reads.moved_ms < STALL_MAX_MS;
}

/* A confirmation renews a lease, and a late one is of no use. */
static bool waits_on(struct consensus *c, struct consensus_read *req)
{
    const struct read_private *p = private_of(req);
    uint64_t timeout_ms = req->timeout_ms != 0 ? req->timeout_ms : 1000;
    if (patience_is_over(c, precedes_change(req))) {
        return false;
    }
    bool may_succeed = !req->confirm_only && !disk_full_now(c) &&
                       (p->index != 0 ? awaits_apply(c, req) : awaits_index(c, req, timeout_ms));
    return may_succeed || patience_now(c) - p->began_ms < timeout_ms;
}

static void read_expire(struct consensus *c, struct list *from)
{
    int status = core_leader(c->core) ? TSR_ETIMEOUT : TSR_ENOQUORUM;
    list_each(link, from)
    {
        struct read_private *p = private_of(read_of(link));
        if (!waits_on(c, read_of(link))) {
            p->status = status;
            c->reads.lacked = p->index > c->reads.lacked ? p->index : c->reads.lacked;
            list_remove(link);
            list_push(&c->reads.failed, link);
        }
    }
}

void read_tick(struct consensus *c)
{
    struct reads *r = &c->reads;
    uint64_t now = host_now(c);
    if (r->round && now - r->round_ms >= TICK_MS) {
        round_send(c);
    }
    if (r->ask_to && now - r->ask_ms >= 2 * TICK_MS) {
        ask_send(c);
    }
    bool lags = !list_empty(&r->waiting) || (r->lacked > c->applied && core_leader(c->core) != 0);
    if (!lags || r->applied != c->applied) {
        r->applied = c->applied;
        r->moved_ms = patience_now(c);
    }
    read_expire(c, &r->fresh);
    read_expire(c, &r->asked);
    read_expire(c, &r->waiting);
    read_failed(c);
}

void read_failed(struct consensus *c)
{
    struct list *link;
    while (!list_empty(&c->reads.failed)) {
        link = c->reads.failed.next;
        struct consensus_read *req = read_of(link);
        read_finish(c, req, private_of(req)->status);
    }
}

void read_cancel(struct consensus *c, int status)
{
    struct reads *r = &c->reads;
    list_splice(&r->failed, &r->fresh);
    list_splice(&r->failed, &r->asked);
    list_splice(&r->failed, &r->waiting);
    list_each(link, &r->failed)
    {
        private_of(read_of(link))->status = status;
    }
    read_failed(c);
}
