/* Carries out what plan.h has decided for one image. The command may be killed at any step, and
 * another one may work on the same image. Three rules make that safe:
 *
 * - A copy is filled under a temporary name. Its entry gets `rbd_id` only once it is verified and
 *   protected, and only then is it renamed. Whoever finds such an entry finishes that copy.
 * - Each change of an entry names the version that it replaces.
 * - Nothing is removed but the copy of an image that is deleted for good, temporary names that no
 *   entry has, and a snapshot in a former pool once the hosts have its data. */
#ifndef AGENTS_CEPH_JOB_H
#define AGENTS_CEPH_JOB_H

#include "agents/ceph/plan.h"
#include "agents/ceph/rbd.h"
#include "tessera/client/connection.h"

struct ceph_job {
    enum ceph_action action;
    char name[CEPH_NAME];  /* the image's id, or the name to sweep */
    char temp[CEPH_NAME];  /* a new temporary name */
    json_t *image, *entry; /* references; either may be NULL */
    bool listed, temp_listed;
    bool former;   /* `rbd` has a former pool, in which the snapshot was posted */
    bool last_try; /* the entry gets to tell even a failure that may pass */
    struct connection conn;
    struct ceph_rbd rbd;
    /* After a failure: */
    struct err err;
    bool lasting; /* another try soon would fail in the same way */
    bool missing; /* the pool does not have the snapshot */
};

/* TSR_EBUSY: a removal must wait for clones or a client. TSR_ECONFLICT: something else came first,
 * so decide again. */
int ceph_job_run(struct ceph_job *job);

#endif
