/* Where the parts in members/ find their state. Each of these structs is known only to the part
 * that owns it. */
#ifndef CLUSTER_MEMBERS_PRIVATE_H
#define CLUSTER_MEMBERS_PRIVATE_H

#include "cluster/internal.h"
#include "tessera/meta/host_memo.h"

struct members_parts {
    struct membership *membership;
    struct addresses *addresses;
    struct rejoin *rejoin;
    struct missed *missed;
    struct departures *departures;
    struct duplicate_process *processes;
    struct last_answers *answers;
    struct host_memo records; /* hosts_read */
};

#endif
