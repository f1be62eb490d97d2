/* What lease.c, lease_delay.c and lease_move.c share. */
#ifndef CLUSTER_LEASE_PRIVATE_H
#define CLUSTER_LEASE_PRIVATE_H

#include "cluster/lease.h"

struct lease {
    /* On the holder. */
    uint64_t asked, asked_ms; /* the leader at the last renewal, or 0; and when that was */
    bool renewing;            /* that renewal is on its way */
    uint64_t sent_ms, epoch;  /* of the last renewal that extended the lease; 0: there was none */
    uint64_t granted_ms;      /* as sent_ms, without renewals that one of two voters gave itself */
    uint64_t granted_epoch;   /* of that renewal */
    uint64_t released_epoch;  /* this host has given that epoch back, and never uses it again */
    int64_t followed; /* the last request from lease_answer that it has carried out; 0: none */

    /* lease_delay.c */
    uint64_t pinged_ms;                  /* when this host last pinged the voters */
    uint64_t measured_ms, round_trip_ms; /* when a majority last answered, or 0; and how soon */
    uint64_t first_gap_ms, last_gap_ms;  /* of the latest series of gaps in its lease */
    uint64_t noted_ms, noted_pauses_ms;  /* the last answer, and consensus_paused_ms at that time */
    uint64_t excess_ms;                  /* by so much its gaps exceed the time between them */

    /* On the leader. */
    const struct move *asking; /* this move asks for the role through lease_answer; or NULL */
    uint64_t answered_ms;      /* when it last answered a renewal */
    uint64_t renewed_ms;       /* the same, but neither pauses, elections nor grants move it */
    uint64_t prompt_ms;    /* until then, the previous holder cannot have borrowed the address */
    bool grant_failed;     /* the last grant of this term, which may be committed nevertheless */
    bool granting;         /* the role is being moved, so no renewal is answered */
    uint64_t away_next_ms; /* before this time, it does not try again to find a better holder */

    /* What other threads read, through lease_health. */
    atomic_uint_fast64_t recorded_host, recorded_epoch; /* as in the store */
    atomic_uint_fast64_t until_ms;                      /* when this host's lease ends */
    atomic_bool held;
};

/* lease.c */
json_t *lease_record(struct cluster *c); /* as in the store; NULL: there is none to be read */
/* The holder gives @epoch up for good. @cb runs when clients do not come here any more. */
void lease_give_back(struct cluster *c, uint64_t epoch, void (*cb)(void *arg), void *arg);
/* Submits the grant, and answers @op unless that is NULL. The caller has set `granting`, so no
 * renewal is answered until the outcome is known. */
void lease_grant(struct cluster *c, uint64_t host, uint64_t epoch, const char *reason,
                 struct cluster_op *op);

#endif
