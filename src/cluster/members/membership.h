/* The leader makes the members of the consensus group follow the records of the hosts
 * (membership.c). Private to cluster/; control loop. */
#ifndef CLUSTER_MEMBERS_MEMBERSHIP_H
#define CLUSTER_MEMBERS_MEMBERSHIP_H

#include "cluster/internal.h"
#include "cluster/members/voters.h"

struct membership *membership_new(void); /* release it with free() */
bool membership_is_changing(struct cluster *c);
void members_duty(struct cluster *c);
/* What is known about each member, for voters_next. Returns the count. */
size_t members_view(struct cluster *c, const struct consensus_status *st, const struct hosts *hosts,
                    struct voters_member out[MEMBERS_MAX]);

#endif
