/* Locations in the pool, and who may deal with them. Private to image/ceph/. */
#ifndef IMAGE_CEPH_LOCATION_H
#define IMAGE_CEPH_LOCATION_H

#include "tessera/base/need.h"
#include "tessera/image/ceph.h"

/* The URL of the RBD image @name in FSID/POOL, as JSON. A new reference. */
static inline json_t *location_in_pool(const char *pool, const char *name)
{
    return tsr_need(json_sprintf("rbd://%s/%s/snap", pool, name));
}

/* Whether a service makes the request with its own account. */
static inline bool location_for_service_account(const struct caller *caller)
{
    return !caller->rights_ended && caller->scope == SCOPE_PROJECT &&
           (caller->roles & ROLE_SERVICE) != 0;
}

/* Whether a service makes the request, for a user or for itself. */
static inline bool location_for_service(const struct caller *caller)
{
    return (!caller->rights_ended && caller->with_service) || location_for_service_account(caller);
}

#endif
