/* Which host is the admin endpoint, and for how long (lease.c). Private to cluster/; control loop.
 */
#ifndef CLUSTER_LEASE_H
#define CLUSTER_LEASE_H

#include "cluster/endpoint/move_cause.h"
#include "cluster/internal.h"

enum {
    LEASE_RENEW_MS = 500, /* how often the holder renews its lease */
    /* The holder acts as the admin endpoint for this long after it has sent a renewal that was
       answered. */
    LEASE_VALID_MS = 2000,
    /* A later answer extends nothing, because the virtual IP could not be set any more. */
    LEASE_ANSWER_MS = 1500,
    /* When the leader has answered no renewal for this long, the lease has certainly ended. */
    LEASE_EXPIRY_MS = 3000,
    /* A move cuts the holder's connections, so a silent holder gets this long to come back. */
    LEASE_PATIENCE_MS = 5000,
    LEASE_STALL_MS = 3000, /* docs/guarantees.md promises that the address outlasts such a stall */
};

struct lease *lease_new(void); /* release it with free() */

/* Every host. */
/* Reads the record in the store, and brings the answer of lease_health up to date. */
void lease_refresh(struct cluster *c);
uint64_t lease_holder(struct cluster *c); /* according to that record; 0: there is none */
bool lease_held(struct cluster *c);       /* whether this host may act as the admin endpoint now */
void lease_health(struct cluster *c, struct cluster_health *out); /* its fields; any thread */
void lease_op_show(struct cluster_op *op);

/* The holder. */
void lease_renew(struct cluster *c);          /* every LEASE_RENEW_MS */
void lease_on_release(struct cluster_op *op); /* the leader asks for the role back */
bool lease_awaits_answer(struct cluster *c);  /* a recent renewal is open, or has failed */
bool lease_has_new_leader(struct cluster *c); /* that renewal did not go to the present leader */
void lease_report(struct cluster *c, json_t *report);
void lease_answered(struct cluster *c, const json_t *answer); /* to a report; see lease_answer */

/* The leader. */
/* Asks for the role back in the @answer to a report of @host, if that holder cannot be called. */
void lease_answer(struct cluster *c, uint64_t host, json_t *answer);
void lease_on_leader(struct cluster *c); /* this host has just become the leader */
/* It has not run for a while, and that time does not count against the holder. */
void lease_discount_pause(struct cluster *c);
bool lease_is_moving(struct cluster *c); /* a move or a grant has begun, and has no outcome yet */
void lease_on_renew(struct cluster_op *op);
void lease_duty(struct cluster *c);        /* grants the role again after the lease has ended */
void lease_op_move(struct cluster_op *op); /* for an operator, or for a holder that `stops` */
void lease_move(struct cluster_op *op, enum move_cause cause);
/* Begins a move that nobody waits for, unless one was tried a moment ago. @to NULL: the best host.
 */
void lease_move_asking(struct cluster *c, const char *to, enum move_cause cause);
bool lease_move_pauses(struct cluster *c); /* for that reason, it would do nothing now */

#endif
