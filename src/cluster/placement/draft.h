/* The decision about one image (plan_image.c) is worked out in a draft, which has a "spot" for each
 * host that the record names. First the hosts that stay are chosen, up to the wanted number. If
 * each of them certainly has its replica, the image is "solid". Only then may other replicas leave
 * the placement, or move for the sake of zones and balance. An image that is not solid gets new
 * hosts, and keeps what it has. Pure. */
#ifndef CLUSTER_PLACEMENT_DRAFT_H
#define CLUSTER_PLACEMENT_DRAFT_H

#include "cluster/placement/plan.h"

/* A host that matters for the image. */
struct spot {
    int host;
    bool placed, present;
    bool stays;
    bool kept; /* until a move away from it is complete */
};

struct draft {
    struct plan *p;
    const struct plan_image *image;
    int64_t size;
    struct space_cost costs[SPACE_PACKED + 1]; /* by the form of a host */
    unsigned want, stay, count;
    unsigned good;         /* replicas on hosts that are not lost */
    bool replaces, drains; /* a lost host has a replica; a leaving one has, or may have */
    bool ordered;          /* the order of the placement decides who stays */
    bool follows;          /* the image's unit decides where it goes to even the hosts out */
    struct spot spots[PLAN_COPIES_MAX + 2 * REPLICA_HOSTS_MAX];
};

/* --- draft.c: who stays ----------------------------------------------------------------------- */

/* Whether the replica is recorded as missing, but may be on a failed disk. */
bool draft_is_unseen(const struct draft *d, const struct spot *s);
struct space_cost draft_cost_on(const struct draft *d, int host);
const struct plan_refusal *draft_refusal_of(const struct draft *d, int host);
/* Whether the host has found no room for the image. Unless @line, what lies behind its near-full
 * line may be used. */
bool draft_has_refused(const struct draft *d, int host, bool line);
/* Whether a host that has yet to fetch its replica has said that it has no room for it. */
bool draft_is_stuck(const struct draft *d, const struct spot *s, bool line);
bool draft_stops_at_line(const struct draft *d, unsigned copies);
/* Whether the host was to replace a lost replica, and has reached its near-full line first. */
bool draft_has_stopped_at_line(const struct draft *d, const struct spot *s);
/* Whether the host can be one of those that keep the image. It cannot if it is lost or being
 * drained. Nor can it if it has yet to fetch the replica and has no room for it, because another
 * host may have room. */
bool draft_can_stay(const struct draft *d, const struct spot *s);
/* How many zones are in use if @without (a spot, or -1) leaves and host @with (or -1) is added. */
unsigned draft_zones_used(const struct draft *d, int without, int with);
/* Whether the replicas could be in more zones. */
bool draft_lacks_zones(const struct draft *d);
/* Makes the spots, and chooses who stays. If the image has more hosts than it needs and too few
 * zones, a move into another zone may be under way. The order of the placement is then tried, and
 * used if it gives more zones. */
void draft_begin(struct draft *d, struct plan *p, const struct plan_image *image);
/* Whether as many replicas as wanted certainly exist. */
bool draft_is_solid(const struct draft *d);

/* --- draft_hosts.c: hosts that get a replica -------------------------------------------------- */

bool draft_is_spot(const struct draft *d, int host);
/* Many replicas take about as much room as the average says, but a single one may share nothing. */
bool draft_has_room(const struct draft *d, int host);
/* A host that has other images of the series or the unit comes before all others. */
double draft_fullness(const struct draft *d, int host);
/* What the replica counts in the load of a host that has it. */
int64_t draft_weight_on(const struct draft *d, int host);
void draft_load_add(struct draft *d, int host, bool present);
/* The image leaves a host that has its replica. */
void draft_load_remove(struct draft *d, int host);
void draft_add_copy(struct draft *d, int host, struct plan_change *out);
/* Gives an image with too few hosts new ones. If not enough are found, placed hosts that have no
 * room keep their place, and fetch the replica when they get room. */
void draft_add_hosts(struct draft *d, struct plan_change *out);

/* --- draft_moves.c: evening out --------------------------------------------------------------- */

/* There are more replicas than are wanted, so it costs nothing to choose which ones stay. */
void draft_choose_surplus(struct draft *d);
/* Puts the new host in the old one's place. The old one waits at the end of the list. */
void draft_move_replicas(struct draft *d, struct plan_change *out, bool leads);

/* --- draft_unit.c: images with one manifest (plan_unit.h) ------------------------------------- */

/* First round: the image stays at spot @s. Adds it to the host's load, unless its unit is there. */
void draft_count_stay(struct draft *d, const struct spot *s);
/* Second round: chooses the goal of the image's gathered unit. @out gets the bytes to be copied. */
void draft_move_unit(struct plan *p, const struct plan_image *image, struct plan_change *out);
/* The hosts that stay become the goal of the image's unit, if it has a unit without a goal. */
void draft_set_goal(const struct draft *d);

#endif
