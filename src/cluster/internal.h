/* What all parts of the cluster service share: its options, whether it leads or stops, and the
 * requests that it answers. Everything runs on the control loop.
 *
 * Each part keeps its own state in a struct that only its own files can see, and offers functions
 * in a header of its own. */
#ifndef CLUSTER_INTERNAL_H
#define CLUSTER_INTERNAL_H

#include "tessera/cluster.h"
#include "tessera/cluster/host.h"

struct cluster {
    struct cluster_options o;
    uint64_t started_ms;
    bool leader;
    uint64_t leader_term; /* in which this host leads, or last led */
    bool stops_soon; /* it was told to stop, but first waits for its transfers as a full member */
    bool stopping;   /* it is handing over its roles (step_down.c) */
    bool closing;    /* cluster_close was called, so nothing new may begin */
    size_t pending;  /* see cluster_pend */

    /* The state of the parts. */
    struct lifecycle *lifecycle; /* cluster.c */
    struct state *state;
    struct reports *reports;
    struct leading *leading;
    struct lease *lease;
    struct moves *moves;
    struct verdicts *verdicts; /* fitness/verdicts.c */
    struct skipping *skipping;
    struct events *events;
    struct imports *imports;
    struct upload_sessions *upload_sessions;
    struct backfill *backfill;
    struct rotation *rotation;           /* certificates/rotation.c */
    struct orphan_orders *orphan_orders; /* orphans/remove.c */
    struct settings_in_use *settings;    /* settings/numbers.c */
    struct noted_jobs *noted_jobs;       /* jobs/noted.c */
    struct pair *pair;                   /* members/pair.h */
    struct health *health;
    struct holdings *holdings;
    struct volume_warnings *volume_warnings; /* disks/warnings.c */
    struct caches *caches;
    struct members_parts *members;
    struct placement_parts *placement;
    struct probes_parts *probes;
    struct census *census; /* between census_start and census_end */
    struct status_parts *status;
    struct purger *purger;
    struct cluster_clock *clock; /* clock/clock.c */
};

uint64_t cluster_now(struct cluster *c); /* monotonic, in milliseconds */
void cluster_kick(struct cluster *c);    /* the leader runs its duties soon */
/* The leader's next round includes what it otherwise does once a minute. */
void cluster_kick_minute(struct cluster *c);

/* Work begins whose callback will use the service. The service is not freed before each such call
 * has been followed by one of cluster_unpend. */
static inline void cluster_pend(struct cluster *c)
{
    c->pending++;
}
/* If the service is closing and this was the last work, @c is freed. */
void cluster_unpend(struct cluster *c);

/* A request to the cluster service, from this host or another one. Ends with op_done, once. */
struct cluster_op {
    struct cluster *c;
    json_t *args;  /* never NULL */
    uint64_t from; /* the asking host; this host's own id for local requests */
    void (*done)(struct cluster_op *op, int status, json_t *result, const struct err *err);
    void *arg;
    void *state; /* belongs to the method */
};
/* Takes the reference to @result. */
void op_done(struct cluster_op *op, int status, json_t *result, const struct err *err);
void op_fail(struct cluster_op *op, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
