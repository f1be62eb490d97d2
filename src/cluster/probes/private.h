/* Where the parts in probes/ find their state. Each of these structs is known only to the part that
 * owns it. */
#ifndef CLUSTER_PROBES_PRIVATE_H
#define CLUSTER_PROBES_PRIVATE_H

#include "cluster/internal.h"

struct probes_parts {
    struct reach *reach;
    struct api_reached *api_reached;
    struct data_paths *data_paths;
    struct hearing *hearing;
    struct client_network *client_network;
    struct belonging *belonging;
    struct roll_calls *roll_calls;
    struct virtual_probe *virtual_probe;
    uint64_t mute_next_ms; /* when mute_partner.c looks again */
};

#endif
