#include "cluster/endpoint/holding.h"

#include "cluster/internal.h"
#include "cluster/lease.h"
#include "tessera/base/assert.h"

enum {
    TAKEN_QUICK = 5, /* so often in a row, the previous holder may still have it for a moment */
    TAKEN_QUICK_MS = 300,
    TAKEN_SLOW_MS = 2000,
    /* The hosts may have just met. A borrower with transfers then keeps the address until it gets
     * the role. The holder's quick probes give it the time to notice that, and demand nothing. */
    TAKEN_DEMAND = TAKEN_QUICK - 1,
    YIELD_MS = TAKEN_SLOW_MS + 1000, /* the host that demanded it takes the address by then */
    WATCH_BREAK_MS = 3 * HOLDING_LOOK_MS,
    DROP_AGAIN_MS = 100,
    /* the kernel checks for expired addresses once a second */
    GONE_MS = HOLDING_LIFE_S * 1000 + 1000,
};

bool holding_held(const struct holding *h, uint64_t now_ms)
{
    return h->sent_ms != 0 && (h->loan || h->epoch > h->released) &&
           now_ms < h->sent_ms + LEASE_VALID_MS;
}

void holding_renew(struct holding *h, uint64_t epoch, uint64_t sent_ms, bool handed_over)
{
    h->epoch = epoch;
    h->sent_ms = sent_ms;
    h->handed_over = handed_over;
    h->loan = false;
}

/* After a pause, the kernel has dropped the address and another host may have it. So a loan that
 * has run out is not renewed, but begins anew with a drop and a probe. */
void holding_borrow(struct holding *h, uint64_t now_ms, enum virtual_ip_rank rank)
{
    bool held = holding_held(h, now_ms);
    if (held ? !h->loan : h->set) {
        return;
    }
    h->loan_rank = rank;
    h->sent_ms = now_ms;
    h->handed_over = false;
    h->loan = true;
}

void holding_end_loan(struct holding *h)
{
    if (h->loan) {
        h->sent_ms = 0;
    }
}

void holding_start_over(struct holding *h)
{
    tsr_assert(!h->set && h->job == HOLDING_IDLE);
    *h = (struct holding){
        .epoch = h->epoch,
        .sent_ms = h->loan ? 0 : h->sent_ms,
        .released = h->released,
        .set_epoch =
            h->epoch, /* no previous holder vouches for it, so neighbours are asked first */
    };
}

uint64_t holding_unanswered_ms(const struct holding *h, uint64_t now_ms)
{
    bool watched = h->unanswered_ms != 0 && now_ms - h->answer_ms < WATCH_BREAK_MS;
    return watched ? h->answer_ms - h->unanswered_ms : 0;
}

struct virtual_ip_question holding_question(const struct holding *h)
{
    struct virtual_ip_question question = {.times = HOLDING_QUESTIONS};
    if (h->job == HOLDING_PROBE) {
        question.rank = h->loan ? h->loan_rank : VIRTUAL_IP_HOLDER;
        question.demands =
            h->loan ? question.rank == VIRTUAL_IP_SURVIVOR : h->taken >= TAKEN_DEMAND;
    }
    return question;
}

/* Only a host that gives the role, a loan or an outdated address back may wait, and not beyond the
 * lease in which it last set the address. No other host gets the role before that has ended or this
 * host has answered. */
uint64_t holding_grace_end(const struct holding *h, uint64_t now_ms)
{
    bool gives_back = h->loan || h->outdated || (h->released == h->set_epoch && h->sent_ms != 0);
    if (!gives_back || h->trouble != 0 || h->taken != 0 || h->drop_ms != 0) {
        return 0;
    }
    uint64_t end = now_ms + VIRTUAL_IP_GRACE_MS;
    return end < h->kept_ms ? end : h->kept_ms;
}

/* The previous holder has just removed the address. Clients wait for it, and no other machine had
 * it a moment ago. So it is set at once, and the neighbours are asked afterwards. */
static bool is_free(const struct holding *h)
{
    return h->handed_over && h->set_epoch != h->epoch && h->taken == 0;
}

/* Chooses the next job, and when it is due. */
static enum holding_job choose(const struct holding *h, uint64_t now_ms, uint64_t *at_out)
{
    bool may = holding_held(h, now_ms) && h->trouble == 0 && !h->outdated;
    if (h->set && (!may || h->taken > 0)) {
        *at_out = h->drop_ms;
        return HOLDING_DROP;
    }
    if (!may) {
        *at_out = h->look_ms;
        return h->watching ? HOLDING_WATCH : HOLDING_LOOK;
    }
    if (!h->set && !h->probed && !is_free(h)) {
        *at_out = h->probe_ms;
        return HOLDING_PROBE;
    }
    if (h->set_for_ms != h->sent_ms && now_ms < h->sent_ms + HOLDING_FRESH_MS) {
        *at_out = now_ms;
        return HOLDING_SET;
    }
    if (h->on && (!h->probed || (h->loan && now_ms >= h->probe_ms))) {
        *at_out = now_ms;
        return HOLDING_PROBE;
    }
    *at_out = h->sent_ms + LEASE_VALID_MS; /* the lease is over then, unless it was renewed */
    return HOLDING_IDLE;
}

static void set_begins(struct holding *h, uint64_t now_ms)
{
    bool repeats = now_ms < h->contested_ms && now_ms >= h->announce_ms;
    h->set = true;
    h->set_for_ms = h->sent_ms;
    h->set_epoch = h->epoch;
    h->announces = h->announced < HOLDING_ANNOUNCES || repeats;
    if (h->announces) {
        h->announce_ms = now_ms + HOLDING_REPEAT_MS;
    }
}

enum holding_job holding_next(struct holding *h, uint64_t now_ms, uint64_t *wait_out)
{
    uint64_t at;
    *wait_out = UINT64_MAX;
    if (h->job != HOLDING_IDLE) {
        return HOLDING_IDLE;
    }
    if (!h->set && !holding_held(h, now_ms)) { /* the answers will be old by the next time */
        h->probed = false;
        h->taken = 0;
        h->probe_ms = 0;
    }
    enum holding_job job = choose(h, now_ms, &at);
    if (job == HOLDING_IDLE || at > now_ms) {
        *wait_out = at > now_ms ? at - now_ms : 1;
        return HOLDING_IDLE;
    }
    if (job == HOLDING_SET) {
        set_begins(h, now_ms);
    } else if (job == HOLDING_DROP) {
        h->on = false;
    }
    h->job = job;
    return job;
}

static void note_answer(struct holding *h, uint64_t now_ms, int status)
{
    if (status != 0) {
        h->unanswered_ms = 0;
    } else if (h->unanswered_ms == 0 || now_ms - h->answer_ms >= WATCH_BREAK_MS) {
        h->unanswered_ms = now_ms;
    }
    h->answer_ms = now_ms;
    if (status == TSR_EEXIST) {
        h->answer = NEIGHBOURS_ANSWER;
        h->trouble = 0;
        return;
    }
    h->answer = status == 0 ? NEIGHBOURS_SILENT : NEIGHBOURS_UNASKED;
    h->trouble = status;
}

static uint64_t next_probe_ms(const struct holding *h, uint64_t now_ms)
{
    if (h->probed) {
        return h->loan ? now_ms + HOLDING_REPEAT_MS : 0;
    }
    uint64_t pause_ms = h->taken < TAKEN_QUICK ? TAKEN_QUICK_MS : TAKEN_SLOW_MS;
    return now_ms + pause_ms + (h->loan ? h->stagger_ms : 0);
}

static void probe_done(struct holding *h, uint64_t now_ms, int status)
{
    bool outranked = status == TSR_ECANCELED;
    status = outranked ? TSR_EEXIST : status;
    h->probed = status == 0;
    h->taken = status == TSR_EEXIST ? h->taken + 1 : 0;
    h->probe_ms = next_probe_ms(h, now_ms) + (outranked ? YIELD_MS : 0);
    note_answer(h, now_ms, status);
}

static void set_done(struct holding *h, uint64_t now_ms, int status)
{
    if (status == TSR_ETIMEOUT) {
        return; /* the next renewal sets it */
    }
    h->trouble = status;
    if (status == 0) {
        h->on = true;
        h->announced++;
        h->kept_ms = h->set_for_ms + HOLDING_LIFE_S * UINT64_C(1000);
        h->gone_ms = now_ms + GONE_MS;
    }
}

static void drop_done(struct holding *h, uint64_t now_ms, int status)
{
    h->drop_ms = now_ms + DROP_AGAIN_MS;
    if (status == 0 || now_ms >= h->gone_ms) {
        h->set = h->probed = false;
        h->announced = 0;
        h->drop_ms = h->set_for_ms = 0;
    }
}

void holding_done(struct holding *h, uint64_t now_ms, int status)
{
    enum holding_job job = h->job;
    tsr_assert(job != HOLDING_IDLE);
    h->job = HOLDING_IDLE;
    h->look_ms = now_ms + HOLDING_LOOK_MS;
    if (job == HOLDING_LOOK) {
        h->trouble = status;
        h->answer = NEIGHBOURS_UNASKED;
        h->unanswered_ms = 0;
    } else if (job == HOLDING_WATCH) {
        note_answer(h, now_ms, status);
    } else if (job == HOLDING_PROBE) {
        probe_done(h, now_ms, status);
    } else if (job == HOLDING_SET) {
        set_done(h, now_ms, status);
    } else {
        drop_done(h, now_ms, status);
    }
}
