/* Proposals of this host.
 *
 * There is one proposal for each command id, and several requests with the same id share it. A
 * proposal waits in the queue. It is then proposed here (propose.c) or forwarded to the leader,
 * accepted at an index, and completed when an entry with that id is applied here. It returns to the
 * queue when the leader changes, refuses or disconnects, when its index was applied without it, or
 * after a long wait. The state machine ignores commands that arrive twice.
 *
 * A request ends at its deadline, whatever its proposal does. A request without a deadline of its
 * own keeps waiting while the leader answers and entries are applied, because its turn will come.
 * It also waits on after an election or a pause of this process (patience.c).
 * The proposal ends with its last request. If it has left this host by then, it may still be
 * applied. The request is told so (`unsettled`), and the proposal is remembered for a while, for
 * requests with the same id. */
#include "consensus/submit.h"

#include <stdlib.h>
#include <string.h>

#include "consensus/batch.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/consensus.h"

enum {
    REFUSED_MS = 100,
    STRAY_MS = 120000,
    RESEND_BYTES_PER_MS = 256, /* long commands wait longer before they are sent again */
};

struct submit_private {
    struct list link;
    struct timer timer;
    struct proposal *proposal;
    struct consensus *c;
    uint64_t applied; /* when the timer was started */
    int status;
    unsigned waited_ms;
};
_Static_assert(sizeof(struct submit_private) <= CONSENSUS_UNSETTLED * sizeof(void *),
               "consensus_submit: private part too small");

static struct consensus_submit *submit_of(struct list *link)
{
    return (struct consensus_submit *)(void *)((char *)link -
                                               offsetof(struct consensus_submit, state));
}

static struct submit_private *private_of(struct consensus_submit *req)
{
    return (struct submit_private *)(void *)req->state;
}

void submit_init(struct consensus *c)
{
    struct submits *s = &c->submits;
    map_init(&s->by_id);
    list_init(&s->queue);
    list_init(&s->sent);
    list_init(&s->failed);
    loop_random(c->options.loop, &s->seq, sizeof s->seq);
    propose_init(c);
}

/* --- requests and proposals ------------------------------------------------------------------- */

static void proposal_end(struct consensus *c, struct proposal *p)
{
    list_remove(&p->link);
    map_del(&c->submits.by_id, p->id, sizeof p->id);
    free(p);
}

/* Called when the last request of @p has ended without an outcome. */
static void proposal_leave(struct consensus *c, struct proposal *p)
{
    if (!p->left) {
        proposal_end(c, p);
        return;
    }
    list_remove(&p->link);
    p->state = PROPOSAL_STRAY;
    p->size = 0;
    p->due_ms = host_now(c) + STRAY_MS;
    list_push(&c->submits.sent, &p->link);
}

static void submit_finish(struct consensus_submit *req, int status, int code, const char *result,
                          size_t size)
{
    struct submit_private *p = private_of(req);
    list_remove(&p->link);
    timer_stop(&p->timer);
    req->cb(req, status, code, result, size);
}

/* Ends all requests of @p with @status, so that the clients learn it now and can try again. */
static void proposal_fail(struct consensus *c, struct proposal *p, int status)
{
    struct list requests;
    bool left = p->left;
    list_init(&requests);
    list_splice(&requests, &p->requests);
    proposal_leave(c, p);
    while (!list_empty(&requests)) {
        struct consensus_submit *req = submit_of(requests.next);
        req->state[CONSENSUS_UNSETTLED] = left ? req : NULL;
        submit_finish(req, status, 0, NULL, 0);
    }
}

/* A host that the leader does not hear may still get the entries of the others. */
static bool reaches_leader(struct consensus *c, const struct proposal *p)
{
    uint64_t leader = core_leader(c->core);
    return leader != 0 && (leader == c->options.self || p->state == PROPOSAL_ACCEPTED ||
                           host_now(c) - c->submits.answered_ms < CHANGE_TIMEOUT_MS);
}

/* Whether the request should keep waiting, because its turn will come. */
static bool submit_waits_on(struct consensus *c, struct submit_private *p)
{
    bool moves = reaches_leader(c, p->proposal) && c->applied != p->applied;
    bool may_come = moves || patience_was_held_up(c, CHANGE_TIMEOUT_MS);
    if (submit_of(&p->link)->timeout_ms != 0 || !may_come ||
        p->waited_ms + CHANGE_TIMEOUT_MS >= CHANGE_PATIENCE_MS) {
        return false;
    }
    p->waited_ms += CHANGE_TIMEOUT_MS;
    p->applied = c->applied;
    timer_start(&p->timer, CHANGE_TIMEOUT_MS);
    return true;
}

static void submit_expired(struct timer *timer)
{
    struct submit_private *p = container_of(timer, struct submit_private, timer);
    struct consensus *c = p->c;
    struct proposal *proposal = p->proposal;
    struct consensus_submit *req = submit_of(&p->link);
    if (submit_waits_on(c, p)) {
        return;
    }
    int status = core_leader(c->core) == 0 ? TSR_ENOQUORUM
                 : proposal->left          ? TSR_ETIMEOUT
                                           : TSR_EBUSY;
    req->state[CONSENSUS_UNSETTLED] = proposal->left ? req : NULL;
    list_remove(&p->link);
    if (list_empty(&proposal->requests)) {
        proposal_leave(c, proposal);
    }
    submit_finish(req, status, 0, NULL, 0);
}

static size_t bytes_of(const struct list *proposals)
{
    size_t bytes = 0;
    list_each(link, proposals)
    {
        bytes += container_of(link, struct proposal, link)->size;
    }
    return bytes;
}

/* Whether there is room for one more long command. Short ones always have room. */
static bool submit_fits(const struct submits *s, size_t size)
{
    return !is_long(size) || bytes_of(&s->queue) + bytes_of(&s->sent) + size <= SUBMIT_BYTES_MAX;
}

static int proposal_new(struct consensus *c, const struct consensus_submit *req,
                        struct proposal **out)
{
    struct submits *s = &c->submits;
    if (!submit_fits(s, req->size)) {
        return TSR_EBUSY;
    }
    struct proposal *p = calloc(1, sizeof *p);
    if (!p || map_put(&s->by_id, req->id, COMMAND_ID_SIZE, p) != 0) {
        free(p);
        return TSR_ENOMEM;
    }
    memcpy(p->id, req->id, COMMAND_ID_SIZE);
    list_init(&p->requests);
    list_init(&p->link);
    *out = p;
    return 0;
}

/* Finds the proposal with that id, or makes one. It is queued if it is new or if nobody was waiting
 * for it. */
static int proposal_get(struct consensus *c, const struct consensus_submit *req,
                        struct proposal **out)
{
    struct submits *s = &c->submits;
    struct proposal *p = map_get(&s->by_id, req->id, COMMAND_ID_SIZE);
    int rv = p ? 0 : proposal_new(c, req, &p);
    if (rv == 0 && list_empty(&p->requests)) {
        list_remove(&p->link);
        p->state = PROPOSAL_QUEUED;
        p->index = 0;
        p->tries = 0;
        p->size = req->size;
        list_push(&s->queue, &p->link);
    }
    *out = p;
    return rv;
}

void consensus_submit(struct consensus *c, struct consensus_submit *req)
{
    struct submit_private *p = private_of(req);
    memset(req->state, 0, sizeof req->state);
    timer_init(&p->timer, c->options.loop, submit_expired);
    p->c = c;
    p->applied = c->applied;
    p->status = c->closing                      ? TSR_ECANCELED
                : c->fatal                      ? TSR_EUNAVAILABLE
                : req->size > COMMAND_BYTES_MAX ? TSR_ETOOBIG
                                                : proposal_get(c, req, &p->proposal);
    if (p->status) {
        list_push(&c->submits.failed, &p->link);
    } else {
        list_push(&p->proposal->requests, &p->link);
        timer_start(&p->timer, req->timeout_ms ? req->timeout_ms : CHANGE_TIMEOUT_MS);
    }
    host_pump_later(c);
}

void submit_failed(struct consensus *c)
{
    while (!list_empty(&c->submits.failed)) {
        struct consensus_submit *req = submit_of(c->submits.failed.next);
        submit_finish(req, private_of(req)->status, 0, NULL, 0);
    }
}

/* An entry with this command was applied here. */
void submit_applied(struct consensus *c, const struct fsm_command *command)
{
    propose_landed(c, command->id);
    struct proposal *p = map_get(&c->submits.by_id, command->id, COMMAND_ID_SIZE);
    if (!p) {
        return;
    }
    struct list requests;
    list_init(&requests);
    list_splice(&requests, &p->requests);
    proposal_end(c, p);
    while (!list_empty(&requests)) {
        submit_finish(submit_of(requests.next), 0, command->code, command->result,
                      command->result_size);
    }
}

static void proposal_queue(struct consensus *c, struct proposal *p)
{
    list_remove(&p->link);
    p->state = PROPOSAL_QUEUED;
    list_push(&c->submits.queue, &p->link);
}

void proposal_sent(struct consensus *c, struct proposal *p, enum proposal_state state)
{
    uint64_t pause_ms = backoff_after(p->tries, RESEND_MS, 8 * (uint64_t)RESEND_MS);
    list_remove(&p->link);
    p->state = state;
    p->left = true;
    p->due_ms = host_now(c) + pause_ms + p->size / RESEND_BYTES_PER_MS;
    list_push(&c->submits.sent, &p->link);
}

const struct consensus_submit *proposal_request(const struct proposal *p)
{
    return submit_of(p->requests.next);
}

/* --- following -------------------------------------------------------------------------------- */

/* Sends one FORWARD message with the first long or short commands. False: there are none. */
static bool forward_some(struct consensus *c, uint64_t leader, bool longs)
{
    static _Thread_local struct message_command commands[FORWARD_COUNT_MAX];
    struct submits *s = &c->submits;
    struct message m = {.kind = MESSAGE_FORWARD};
    size_t bytes = 0;
    unsigned count = 0;
    list_each(link, &s->queue)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        const struct consensus_submit *req = proposal_request(p);
        if (is_long(p->size) != longs) {
            continue;
        }
        if (count == FORWARD_COUNT_MAX ||
            (count && bytes + req->size + BATCH_COMMAND_HEAD > FORWARD_SPLIT)) {
            break;
        }
        memcpy(commands[count].id, p->id, sizeof p->id);
        commands[count].data = req->data;
        commands[count].size = req->size;
        count++;
        bytes += req->size + BATCH_COMMAND_HEAD;
        p->seq = s->seq + 1;
        proposal_sent(c, p, PROPOSAL_FORWARDED);
    }
    if (count == 0) {
        return false;
    }
    m.forward.seq = ++s->seq;
    m.forward.count = count;
    m.forward.commands = commands;
    s->forwards_out++;
    host_send(c, leader, &m);
    return true;
}

/* How many messages with long commands are out. */
static unsigned forwards_long(const struct submits *s)
{
    uint64_t last = 0;
    unsigned count = 0;
    list_each(link, &s->sent)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->state == PROPOSAL_FORWARDED && is_long(p->size) && p->seq != last) {
            last = p->seq;
            count++;
        }
    }
    return count;
}

/* Long commands leave room for others. */
static void forward_queue(struct consensus *c, uint64_t leader)
{
    const struct submits *s = &c->submits;
    while (s->forwards_out < FORWARDS_FLYING_MAX && forward_some(c, leader, false)) {
    }
    while (!list_empty(&s->queue) && s->forwards_out < FORWARDS_FLYING_MAX &&
           forwards_long(s) < FORWARDS_LONG_MAX && forward_some(c, leader, true)) {
    }
}

/* Counts again how many forwards are out, because replies may have been lost. */
static void forwards_count(struct consensus *c)
{
    struct submits *s = &c->submits;
    uint64_t last = 0;
    s->forwards_out = 0;
    list_each(link, &s->sent)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->state == PROPOSAL_FORWARDED && p->seq != last) {
            last = p->seq;
            s->forwards_out++;
        }
    }
}

void submit_forward_reply(struct consensus *c, uint64_t from, const struct message *m)
{
    (void)from;
    c->submits.answered_ms = host_now(c);
    list_each(link, &c->submits.sent)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->state != PROPOSAL_FORWARDED || p->seq != m->forward_reply.seq) {
            continue;
        }
        if (m->forward_reply.accepted) {
            p->state = PROPOSAL_ACCEPTED;
            p->index = m->forward_reply.index;
        } else {
            p->state = PROPOSAL_RESTING;
            p->due_ms = host_now(c) + REFUSED_MS;
        }
    }
    forwards_count(c);
}

void submit_disconnected(struct consensus *c, uint64_t from)
{
    if (from != core_leader(c->core)) {
        return;
    }
    list_each(link, &c->submits.sent)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->state == PROPOSAL_FORWARDED) {
            p->state = PROPOSAL_RESTING;
            p->due_ms = host_now(c) + REFUSED_MS;
        }
    }
    forwards_count(c);
}

/* --- both ------------------------------------------------------------------------------------- */

void submit_leader_changed(struct consensus *c)
{
    propose_leader_changed(c);
    list_each(link, &c->submits.sent)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->state != PROPOSAL_STRAY) {
            p->tries = 0;
            proposal_queue(c, p);
        }
    }
    forwards_count(c);
}

static void submit_refuse(struct consensus *c, int status)
{
    struct submits *s = &c->submits;
    while (!list_empty(&s->queue)) {
        proposal_fail(c, container_of(s->queue.next, struct proposal, link), status);
    }
    struct list sent; /* proposals that nobody waits for go to the end of the list */
    list_init(&sent);
    if (status != TSR_EUNAVAILABLE) {
        list_splice(&sent, &s->sent);
    }
    while (!list_empty(&sent)) {
        struct proposal *p = container_of(sent.next, struct proposal, link);
        if (p->state == PROPOSAL_STRAY) {
            list_remove(&p->link);
            list_push(&s->sent, &p->link);
        } else {
            proposal_fail(c, p, status);
        }
    }
    forwards_count(c);
}

/* Ends the waiting proposals that only the leader of an earlier term could make. */
static void refuse_deposed(struct consensus *c)
{
    bool leads = core_state(c->core) == CONSENSUS_LEADER;
    list_each(link, &c->submits.queue)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        uint64_t term = proposal_request(p)->term;
        if (term != 0 && (!leads || term != core_term(c->core))) {
            proposal_fail(c, p, TSR_ENOTLEADER);
        }
    }
}

void submit_pump(struct consensus *c)
{
    refuse_deposed(c);
    uint64_t leader = core_leader(c->core);
    if (disk_full_now(c)) {
        /* a follower would not learn how it ended, so the client should ask another host */
        forwards_refuse(c);
        if (disk_full_hopeless(c)) {
            submit_refuse(c, TSR_EUNAVAILABLE);
        }
    } else if (leader == c->options.self) {
        propose(c);
    } else if (leader) {
        forward_queue(c, leader);
    }
}

void submit_tick(struct consensus *c)
{
    uint64_t now = host_now(c);
    if (patience_is_over(c, true)) {
        submit_refuse(c, TSR_ENOQUORUM);
        return;
    }
    list_each(link, &c->submits.sent)
    {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->state == PROPOSAL_STRAY) {
            if (p->due_ms <= now) {
                proposal_end(c, p);
            }
            continue;
        }
        bool lost = p->state == PROPOSAL_ACCEPTED && p->index <= c->applied;
        if (lost || p->due_ms <= now) {
            p->tries++;
            if (p->index <= c->applied) {
                propose_landed(c, p->id);
            }
            proposal_queue(c, p);
        }
    }
    forwards_count(c);
}

void submit_stopped(struct consensus *c)
{
    submit_refuse(c, TSR_EUNAVAILABLE);
    submit_refuse(c, TSR_ETIMEOUT); /* what was sent may still be applied */
}

void submit_cancel(struct consensus *c)
{
    submit_refuse(c, TSR_ECANCELED);
    list_each(link, &c->submits.failed)
    {
        private_of(submit_of(link))->status = TSR_ECANCELED;
    }
    submit_failed(c);
}

void submit_free(struct consensus *c)
{
    struct submits *s = &c->submits;
    list_splice(&s->queue, &s->sent);
    while (!list_empty(&s->queue)) {
        proposal_end(c, container_of(s->queue.next, struct proposal, link));
    }
    propose_free(c);
    map_free(&s->by_id);
}
