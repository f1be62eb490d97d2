/* Runs the tasks of a survey on the workers of their lanes, tells their outcomes, and remembers
 * failures so that they are tried again after growing pauses. Thread: the main one. */
#ifndef AGENTS_CEPH_WORKERS_H
#define AGENTS_CEPH_WORKERS_H

#include "agents/ceph/survey.h"
#include "tessera/client/connection.h"

struct ceph_workers;

/* What the tasks of a survey are waiting for. */
struct ceph_load {
    size_t running;
    size_t due;     /* they can begin */
    size_t pausing; /* they will be tried again */
    size_t claimed; /* another command on this host works on them */
    size_t failed;  /* only without @for_ever: they were given up */
};

/* @for_ever: no task is ever given up. */
struct ceph_workers *ceph_workers_new(struct connection *conn, bool for_ever);
/* Cancels the jobs, and waits for them. */
void ceph_workers_free(struct ceph_workers *workers);

/* Call this after each survey. Jobs that end later make it outdated for their images. */
void ceph_workers_plan(struct ceph_workers *workers, const struct ceph_survey *s);
/* Begins the tasks that are due. Those that run no rbd are done at once, for a few seconds at most.
 * Returns whether one of those has ended. */
bool ceph_workers_start(struct ceph_workers *workers, const struct ceph_survey *s,
                        const struct ceph_rbd *r);
/* Waits until a job ends, but at most @ms. Returns whether one has. */
bool ceph_workers_wait(struct ceph_workers *workers, uint64_t ms);
struct ceph_load ceph_workers_load(const struct ceph_workers *workers, const struct ceph_survey *s);
void ceph_workers_cancel(struct ceph_workers *workers);

#endif
