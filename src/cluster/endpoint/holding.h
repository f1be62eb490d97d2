/* Decides what to do next with the virtual IP. It has no side effects; endpoint.c does the work. */
#ifndef CLUSTER_ENDPOINT_HOLDING_H
#define CLUSTER_ENDPOINT_HOLDING_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/sys/virtual_ip.h"

enum {
    /* the kernel removes the address after so many seconds, unless it is set again */
    HOLDING_LIFE_S = 2,
    HOLDING_FRESH_MS = 500, /* the address is only set within this time after a renewal was sent */
    /* time between two checks of the interface while the address is not set */
    HOLDING_LOOK_MS = 1000,
    HOLDING_QUESTIONS = 3, /* so often neighbours are asked whether one of them has the address */
    HOLDING_ANNOUNCES = 4, /* how often the neighbours are told */
    HOLDING_REPEAT_MS = 1000, /* between a borrower's probes, and between repeated announcements */
};

/*            lease, no trouble                      renewed
 *   away ───────────────────────► asked ───► set ◄───────────┐
 *    ▲ │ looks at the interface     │          │ └───────────┘
 *    │ └─ every second              │ taken    │ lease or link lost, given back
 *    └──────────────────────────────┴──────────┘ dropped
 *
 * A loan takes the place of the lease on a host without a quorum (borrow.c). Nothing keeps the
 * other host away then, so the borrower goes on asking while the address is set, and yields if
 * another machine has it or a higher rank demands it. */
enum holding_job {
    HOLDING_IDLE,
    HOLDING_LOOK,  /* can this host set the address? */
    HOLDING_PROBE, /* does another machine have it? */
    HOLDING_SET,
    HOLDING_DROP,
    HOLDING_WATCH, /* a look that also asks the neighbours, only for the status */
};

enum neighbours_answer { NEIGHBOURS_UNASKED, NEIGHBOURS_SILENT, NEIGHBOURS_ANSWER };

struct holding {
    /* the lease */
    uint64_t epoch, sent_ms; /* of the last renewal that was answered; sent_ms 0: there is none */
    uint64_t released;       /* this epoch was given back */
    bool handed_over;        /* the previous holder had the address, and has removed it */
    bool loan;               /* sent_ms is that of a loan, which has no epoch */
    enum virtual_ip_rank loan_rank;
    uint64_t stagger_ms; /* a borrower adds it to its pause after a conflict */
    /* the neighbours */
    bool watching;                 /* no leader tells this host where the address is */
    enum neighbours_answer answer; /* to the last probe or watch */
    uint64_t answer_ms;            /* when that ended */
    uint64_t unanswered_ms;        /* since when nobody answers; 0: somebody may have */
    uint64_t contested_ms;         /* until then they may know the address at another host */
    uint64_t announce_ms;          /* the earliest time to tell them again */
    bool announces;                /* the job that runs now tells them */
    /* the address */
    bool outdated;                       /* the settings name another one, so it must go */
    enum holding_job job;                /* the job that runs now */
    bool set;                            /* the address may be on the interface */
    bool on;                             /* it was set, and not dropped since */
    bool probed;                         /* a moment ago no other machine had it */
    unsigned taken;                      /* how often in a row another machine had it */
    uint64_t set_for_ms;                 /* the renewal (its sent_ms) after which it was last set */
    uint64_t set_epoch;                  /* the epoch in which it was last set */
    uint64_t kept_ms;                    /* until then the kernel certainly keeps it */
    uint64_t gone_ms;                    /* by then the kernel has certainly removed it */
    unsigned announced;                  /* how often the neighbours were told since it was set */
    int trouble;                         /* why this host cannot set it; 0: it can */
    uint64_t look_ms, probe_ms, drop_ms; /* the earliest time of the next job of that kind */
};

/* The lease was renewed by a call that was sent at @sent_ms. It replaces a loan. */
void holding_renew(struct holding *h, uint64_t epoch, uint64_t sent_ms, bool handed_over);
/* Begins or renews a loan, unless this host has the lease. */
void holding_borrow(struct holding *h, uint64_t now_ms, enum virtual_ip_rank rank);
void holding_end_loan(struct holding *h);
/* The settings name another address, of which nothing is known. The old one must be gone. */
void holding_start_over(struct holding *h);
/* Whether a lease or a loan is valid. */
bool holding_held(const struct holding *h, uint64_t now_ms);
/* For how long this host has been asking for the address, without a break and without an answer. */
uint64_t holding_unanswered_ms(const struct holding *h, uint64_t now_ms);
/* How the job that runs now asks the neighbours. The port is left to the caller. */
struct virtual_ip_question holding_question(const struct holding *h);
/* Until when a drop that begins now may wait for running requests; 0: not at all. */
uint64_t holding_grace_end(const struct holding *h, uint64_t now_ms);
/* Begins the next job. HOLDING_IDLE: there is nothing to do for *wait_out ms, or until something
 * happens (UINT64_MAX). */
enum holding_job holding_next(struct holding *h, uint64_t now_ms, uint64_t *wait_out);
/* The job has ended with @status. TSR_ETIMEOUT: it was too late to set the address. TSR_EEXIST:
 * another machine has it. TSR_ECANCELED: a higher rank demands it. */
void holding_done(struct holding *h, uint64_t now_ms, int status);

#endif
