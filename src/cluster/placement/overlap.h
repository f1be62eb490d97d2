/* Whether the hosts to which a drain would move some images have chunks of them already. Private to
 * cluster/; control loop. */
#ifndef CLUSTER_PLACEMENT_OVERLAP_H
#define CLUSTER_PLACEMENT_OVERLAP_H

#include "cluster/internal.h"
#include "cluster/placement/plan_record.h"

enum { OVERLAP_IMAGES_MAX = 64 };

/* The largest of the images that would move. A zeroed one is empty. */
struct overlap_images {
    size_t count;
    struct overlap_image {
        char manifest[2 * sizeof(struct chunk_id) + 1];
        int64_t size;
        uint64_t source; /* the id of a host that has the image */
        uint64_t takers; /* the hosts that could get it, as bits by their index in the plan */
    } at[OVERLAP_IMAGES_MAX];
};

void overlap_add(struct overlap_images *images, const struct plan *plan,
                 const struct plan_record *record);
/* Whether the host with index @host in the plan could get one of the images. */
bool overlap_has_taker(const struct overlap_images *images, size_t host);

typedef void (*overlap_cb)(void *arg, bool found);
/* Asks the hosts until it has found @bytes of such chunks, but for at most a few seconds. @images
 * and @plan must stay until @cb runs, which may be at once. */
void overlap_find(struct cluster *c, const struct overlap_images *images, const struct plan *plan,
                  struct stored_bytes bytes, overlap_cb cb, void *arg);

#endif
