/* Why the admin endpoint is moved while its holder lives, and the `reason` that the grant has for
 * that. Events show the reason. It also tells the new holder whether the previous one had the
 * virtual IP and has removed it, so hosts of other versions rely on its words. Pure. */
#ifndef CLUSTER_ENDPOINT_MOVE_CAUSE_H
#define CLUSTER_ENDPOINT_MOVE_CAUSE_H

#include <stdbool.h>

enum move_cause {
    MOVE_OPERATOR,
    MOVE_STOP,
    MOVE_DEPARTURE,
    MOVE_MAINTENANCE,
    MOVE_OUT_OF_REACH,
    MOVE_NO_ADDRESS,
    MOVE_NO_RENEWAL,
    MOVE_NO_COMMIT,
    MOVE_BORROWED,
    MOVE_HUNG_DISK,
    MOVE_ISOLATED,
    MOVE_DEAF,
    MOVE_NO_KEYSTONE,
    MOVE_DELAYED,
    MOVE_TOO_OLD,
    MOVE_CAUSE_COUNT
};

/* @handed_over: the previous holder has removed the virtual IP, or the cluster has none. */
const char *move_cause_reason(enum move_cause cause, bool handed_over);
bool move_cause_handed_over(const char *reason);

#endif
