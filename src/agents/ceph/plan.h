/* Decides what one image needs, from the image, its entry and the pool's listing. Pure.
 *
 * Tenants choose the ids of images, so a name in the pool proves nothing. Only an entry's `rbd_id`
 * does, or a snapshot that was posted under an id that the cluster generated. */
#ifndef AGENTS_CEPH_PLAN_H
#define AGENTS_CEPH_PLAN_H

#include "tessera/base/json.h"

struct ceph_case {
    const json_t *image, *entry; /* either may be NULL */
    const char *pool;            /* FSID/POOL: today's, or with `former` the entry's */
    bool former;
    /* Whether the pool has the image's id, and the entry's temporary name. The listing must be
     * newer than the entry. */
    bool listed, temp_listed;
    bool damaged; /* an audit has not found the copy as this version of the entry tells it */
    bool adopt;
};

enum ceph_action {
    CEPH_NOTHING,
    /* These change only the entry. */
    CEPH_WITHDRAW, /* it names a copy that is gone or damaged, or half a copy that nobody needs */
    CEPH_REFRESH,  /* it is older than the cluster's last restore */
    CEPH_FORGET,   /* its image is deleted, and nothing is left that may be removed */
    CEPH_TAKEN,    /* the pool has something else under the image's id */
    CEPH_MISS,     /* the snapshot that was posted has left the pool, or is unproven */
    /* These run rbd. */
    CEPH_CHECK,    /* the snapshot that was posted may have been changed */
    CEPH_PUT_BACK, /* an operator has put an only copy into the pool again */
    CEPH_READ_BACK,
    CEPH_FINISH, /* a copy was verified once, but is not offered */
    CEPH_FILL,
    CEPH_ADOPT,
    CEPH_REMOVE,
    CEPH_SWEEP, /* a temporary name that no entry has; ceph_plan_decide never says this */
};

enum ceph_state {
    CEPH_READY,
    CEPH_WAITING,
    CEPH_WRITING,
    CEPH_POSTED,
    CEPH_MISSING, /* it was posted and never read back, and is not where it was posted */
    CEPH_FAILED,
    CEPH_UNSUITABLE,
    CEPH_KEPT,     /* the image is deleted, but its copy stays */
    CEPH_REMOVING, /* the image is deleted for good */
};

enum ceph_action ceph_plan_decide(const struct ceph_case *c);
/* Does not look at the listing. */
enum ceph_state ceph_plan_state(const struct ceph_case *c);
/* The entry if it is about today's pool, or else NULL. */
const json_t *ceph_plan_entry(const struct ceph_case *c);
/* Whether the entry is that of a snapshot in another pool of today's Ceph. Nova puts a snapshot
 * into the pool of the disk's parent, whatever the setting is by then. */
bool ceph_plan_is_in_former_pool(const struct ceph_case *c);
/* Whether an older host has accepted the snapshot of @entry under an id that a tenant chose. */
bool ceph_plan_is_unproven(const json_t *entry);
/* Whether this cluster has a reason to expect the image's id in the pool. */
bool ceph_plan_expects(const struct ceph_case *c);
/* Whether @name is @prefix and then only hexadecimal digits. */
bool ceph_plan_is_temporary(const char *name, const char *prefix);

static inline bool ceph_plan_runs_rbd(enum ceph_action action)
{
    return action >= CEPH_CHECK;
}

#endif
