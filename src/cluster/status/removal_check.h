/* The method "host.belongs": whether this host was removed, for callers that cannot wait until its
 * reports find that out. The result is {"removed": bool}. */
#ifndef CLUSTER_STATUS_REMOVAL_CHECK_H
#define CLUSTER_STATUS_REMOVAL_CHECK_H

#include "cluster/internal.h"

void removal_check_op(struct cluster_op *op);

#endif
