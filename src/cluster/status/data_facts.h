/* The method "data.faults": the facts by which tessera/cluster/data_faults.h judges an image.
 * Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_DATA_FACTS_H
#define CLUSTER_STATUS_DATA_FACTS_H

#include "cluster/internal.h"

void data_facts_op(struct cluster_op *op);

#endif
