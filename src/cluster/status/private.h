/* Where the parts in status/ find their state. Each of these structs is known only to the part that
 * owns it. */
#ifndef CLUSTER_STATUS_PRIVATE_H
#define CLUSTER_STATUS_PRIVATE_H

#include "cluster/internal.h"

struct status_parts {
    struct symptoms *symptoms;
    struct history *history;
    struct image_room *image_room;
    struct space_taken *space_taken;
    struct service_watch *service_watch;
    struct service_tokens *service_tokens;
    struct lost_data *lost_data;
    struct metadata_space *metadata_space;
};

#endif
