/* Where the parts in placement/ find their state. Each of these structs is known only to the part
 * that owns it. */
#ifndef CLUSTER_PLACEMENT_PRIVATE_H
#define CLUSTER_PLACEMENT_PRIVATE_H

#include "cluster/internal.h"

struct placement_parts {
    struct planner *planner;
    struct client_load *client_load;
    struct surveys *surveys;
    struct guards *guards;
    struct refusals *refusals;
};

#endif
