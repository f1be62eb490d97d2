/* The leader moves the admin endpoint or the leadership to a better host (moves.c). Private to
 * cluster/; control loop. */
#ifndef CLUSTER_MOVES_H
#define CLUSTER_MOVES_H

#include "cluster/internal.h"

struct moves *moves_new(void);           /* release it with free() */
void moves_on_leader(struct cluster *c); /* this host has just become the leader */
void moves_duty(struct cluster *c);
/* Leader: the Raft id for a handover that names no host; 0: any voter will do. */
uint64_t moves_next_leader(struct cluster *c);
/* Leader: the host for a move of the admin endpoint that names none; 0: there is none. */
uint64_t moves_next_holder(struct cluster *c, const struct hosts *records, uint64_t holder);
/* Leader: why it would take the admin endpoint from @host again, as "is drained"; or NULL. */
const char *moves_objection(struct cluster *c, const struct hosts *records, uint64_t host);
/* Whether the silence of other hosts is probably this leader's own fault, so that it is about to
 * hand over. */
bool moves_is_cut_off(struct cluster *c);
/* Leader: whether @host is being drained, and is still to give the virtual IP to another host. */
enum drained_holder {
    DRAINED_HOLDER_NONE,
    DRAINED_HOLDER_LEAVES,
    DRAINED_HOLDER_WAITS, /* for its transfers */
};
enum drained_holder moves_drained_holder(struct cluster *c, uint64_t host);

#endif
