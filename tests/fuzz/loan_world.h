/* Two hosts without a quorum run cluster/endpoint/holding.c on one network, with a client that
 * believes the last announcement. Each input byte is a fault and the time until the next one. */
#ifndef FUZZ_LOAN_WORLD_H
#define FUZZ_LOAN_WORLD_H

#include "cluster/endpoint/holding.h"
#include "cluster/internal.h"
#include "cluster/lease.h"
#include "tessera/base/assert.h"

enum { STEP_MS = 50, SETTLED_MS = 7000, LIFE_MS = HOLDING_LIFE_S * 1000 };

struct loan_host {
    struct holding h;
    enum virtual_ip_rank rank, demanded; /* its own; the highest that has asked it to yield */
    bool out_of_step, paused, unplugged;
    bool heard_nobody;              /* at its last probe */
    uint64_t entitled_ms, until_ms; /* its last lease or loan; the end of its kernel's address */
};

struct loan_world {
    struct loan_host hosts[2];
    bool parted;
    uint64_t now_ms, fault_ms;
    const struct loan_host *announcer;
    unsigned conflicts;
};

static bool answers(const struct loan_world *w, const struct loan_host *host)
{
    return w->now_ms < host->until_ms && !host->unplugged;
}

static int run_job(struct loan_world *w, struct loan_host *host)
{
    const struct holding *h = &host->h;
    if (h->job == HOLDING_DROP) {
        host->until_ms = 0;
        host->heard_nobody = false;
        return 0;
    }
    if (host->unplugged) {
        return TSR_EUNAVAILABLE;
    }
    if (h->job == HOLDING_PROBE) {
        struct loan_host *other = &w->hosts[host == w->hosts];
        struct virtual_ip_question question = holding_question(h);
        bool outranked = answers(w, host) && host->demanded > question.rank;
        host->demanded = VIRTUAL_IP_ONLOOKER;
        if (outranked) {
            return TSR_ECANCELED;
        }
        host->heard_nobody = w->parted || !answers(w, other);
        if (!host->heard_nobody && question.demands) {
            other->demanded = question.rank;
        }
        w->conflicts += !host->heard_nobody && answers(w, host);
        return host->heard_nobody ? 0 : TSR_EEXIST;
    }
    if (h->job != HOLDING_SET) {
        return 0;
    }
    if (w->now_ms >= h->set_for_ms + HOLDING_FRESH_MS) {
        return TSR_ETIMEOUT;
    }
    tsr_assert(host->heard_nobody);
    host->until_ms = w->now_ms + LIFE_MS;
    w->announcer = h->announces ? host : w->announcer;
    return 0;
}

static void step_host(struct loan_world *w, struct loan_host *host)
{
    struct holding *h = &host->h;
    uint64_t wait_ms;
    if (h->job != HOLDING_IDLE) {
        holding_done(h, w->now_ms, run_job(w, host));
    }
    if (host->out_of_step) {
        holding_end_loan(h);
    } else if (w->now_ms - host->entitled_ms >= LEASE_RENEW_MS) {
        host->entitled_ms = w->now_ms;
        h->contested_ms = w->now_ms + LIFE_MS;
        if (host->rank == VIRTUAL_IP_HOLDER) {
            holding_renew(h, 1, w->now_ms, false);
        }
        holding_borrow(h, w->now_ms, host->rank);
        tsr_assert(h->loan == (host->rank != VIRTUAL_IP_HOLDER));
    }
    (void)holding_next(h, w->now_ms, &wait_ms);
    tsr_assert(host->until_ms <= host->entitled_ms + HOLDING_FRESH_MS + LIFE_MS);
}

static bool can_serve(const struct loan_host *host)
{
    return !host->out_of_step && !host->paused && !host->unplugged;
}

/* If any host can serve, exactly one has the address, and the client knows which. It is the one
 * with the higher rank. */
static void check_settled(const struct loan_world *w)
{
    unsigned able = 0, having = 0;
    for (const struct loan_host *host = w->hosts; host < w->hosts + 2; host++) {
        const struct loan_host *other = &w->hosts[host == w->hosts];
        tsr_assert(!can_serve(host) || host->rank <= other->rank || answers(w, host));
        able += can_serve(host);
        having += answers(w, host);
        tsr_assert(w->parted || !answers(w, host) || w->announcer == host);
    }
    tsr_assert(having == (w->parted ? able : able > 0));
}

/* Returns how often a borrower found the address on both hosts. */
static unsigned loan_world_run(const uint8_t *data, size_t size)
{
    struct loan_world w = {.now_ms = 100000};
    w.hosts[0].rank = size % 2 == 0 ? VIRTUAL_IP_HOLDER : VIRTUAL_IP_SURVIVOR;
    w.hosts[1].rank = size % 4 < 2 ? VIRTUAL_IP_SURVIVOR : VIRTUAL_IP_LAST_RESORT;
    w.hosts[1].h.stagger_ms = 1000;
    for (size_t i = 0; i < size; i++) {
        struct loan_host *host = &w.hosts[data[i] & 1];
        bool *faults[] = {&w.parted, &host->out_of_step, &host->paused, &host->unplugged};
        unsigned length = data[i] >> 5;
        *faults[data[i] >> 1 & 3] = (data[i] >> 3 & 3) == 0;
        w.fault_ms = w.now_ms;
        for (unsigned step = 0; step <= length * length * 5; step++) {
            w.now_ms += STEP_MS;
            for (host = w.hosts; host < w.hosts + 2; host++) {
                if (!host->paused) {
                    step_host(&w, host);
                }
            }
            if (w.now_ms - w.fault_ms >= SETTLED_MS) {
                check_settled(&w);
            }
        }
    }
    return w.conflicts;
}

#endif
