/* The rule for room, which uploads, the planner and repairs share. Pure.
 *
 * A new replica goes to a zone that has none, and there to the host that is the least full in per
 * cent.
 *
 * The hosts that are left after a failure may be too small for all replicas. If repairs filled
 * them, the loss of one host would end all uploads. So the last tenth of each host lies behind the
 * "near-full line". Uploads, drains and repairs of damage may use it, and so may an image that is
 * short of copies. One that only lacks its full number of replicas may not. */
#ifndef TESSERA_REPAIR_ROOM_H
#define TESSERA_REPAIR_ROOM_H

#include <stdbool.h>
#include <stdint.h>

/* How well a host suits a new replica. */
struct room_rank {
    bool new_zone;
    double fullness; /* with that replica and those on their way; 1 is full */
};

static inline bool room_rank_is_better(struct room_rank a, struct room_rank b)
{
    return a.new_zone != b.new_zone ? a.new_zone : a.fullness < b.fullness;
}

/* @total is the size of a host's disks. Here and below, -1 stands for an unknown number. */
static inline int64_t room_behind_line(int64_t total)
{
    return total > 0 ? total / 10 : 0;
}

/* How much of a host's @room for images lies before the near-full line. */
static inline int64_t room_before_line(int64_t room, int64_t total)
{
    int64_t behind = room_behind_line(total);
    return room < 0 ? -1 : room > behind ? room - behind : 0;
}

/* Whether an image with so many good @copies gets a further one only before the line. */
static inline bool room_stops_at_line(unsigned copies, unsigned write_replicas)
{
    return copies >= 2 && copies >= write_replicas;
}

#endif
