/* The size of all images, and the room that they take. Control loop. */
#ifndef CLUSTER_STATUS_IMAGE_ROOM_H
#define CLUSTER_STATUS_IMAGE_ROOM_H

#include "cluster/status/snapshots.h"
#include "tessera/cluster.h"

/* Data that several images share counts for each of them. */
struct image_sums {
    int64_t bytes;
    int64_t stored_bytes;  /* what one replica of each takes, packed or without its zeros */
    int64_t replica_bytes; /* what all recorded replicas take */
    struct snapshot_sums snapshots;
};

struct image_room *image_room_new(void);
void image_room_free(struct image_room *room);
void image_room_tick(struct cluster *c);
/* NULL: they are not known yet. Those of a large library may be a few minutes old. */
const struct image_sums *image_room_sums(struct cluster *c);
/* Returns the member `image_data` of a status, as a new reference. */
json_t *image_room_render(struct cluster *c);
/* Suggests share_snapshot_blocks if it would help, and nobody has set it to either value. */
void image_room_note(struct cluster *c, json_t *notes);

#endif
