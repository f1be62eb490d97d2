/* Compares the daemon's catalog with the pool, and lists the work that follows from it. */
#ifndef AGENTS_CEPH_SURVEY_H
#define AGENTS_CEPH_SURVEY_H

#include "agents/ceph/catalog.h"
#include "agents/ceph/plan.h"
#include "agents/ceph/rbd.h"
#include "tessera/client/connection.h"

/* Each lane has workers of its own, so that slow tasks of one kind hold up no other kind. */
enum ceph_lane {
    CEPH_LANE_NEW,       /* Nova may be waiting for it */
    CEPH_LANE_SNAPSHOTS, /* reading back */
    CEPH_LANE_REST,      /* filling a whole pool, adopting and removing */
    CEPH_LANES
};

struct ceph_task {
    enum ceph_action action;
    const char *name; /* the image's id, or the name to sweep */
    struct ceph_case c;
    enum ceph_lane lane;
};

/* Zero-initialise it. Tasks point into it, and last until the next ceph_survey_take. */
struct ceph_survey {
    struct ceph_catalog catalog;
    bool adopt;
    /* The next survey also opens each RBD image, which is slow, and then clears this. */
    bool audit;
    struct ceph_task *tasks; /* in the order in which they should begin */
    size_t count;
    json_t *facts;  /* for the status */
    json_t *strays; /* names in the pool that this cluster does not manage */
    bool unsure;    /* a new name is unexplained, and the next survey tells what it is */
    /* private */
    json_t *names, *names_before;
    json_t *former_names; /* by FSID/POOL, the names there, or null if the pool does not answer */
    json_t *damaged; /* by id, the version of the entry whose copy the last audit has not found */
    json_t *backlog; /* the ids of the images that the first survey found with data */
};

/* Call ceph_catalog_ask first. TSR_EUNAVAILABLE is the daemon's failure, and any other is Ceph's.
 * There are no tasks after a failure. */
int ceph_survey_take(struct ceph_survey *s, struct connection *conn, const struct ceph_rbd *r,
                     struct err *err);
/* Brings the facts up to date with the cluster's entries, without asking Ceph. No work may be
 * planned from the survey afterwards. */
int ceph_survey_recount(struct ceph_survey *s, struct connection *conn);
void ceph_survey_free(struct ceph_survey *s);

#endif
