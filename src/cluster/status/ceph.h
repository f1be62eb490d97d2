/* The Ceph pool in the status. Private to cluster/. */
#ifndef CLUSTER_STATUS_CEPH_H
#define CLUSTER_STATUS_CEPH_H

#include "tessera/meta.h"

/* Adds `ceph` to @status, which has its `runs`, and appends to the @warnings. */
void ceph_status_add(struct meta_view *view, const char *pool, json_t *status, json_t *warnings);

#endif
