/* Makes an image of orphaned data (cluster/orphans). Thread: the loop of the image_ctx. */
#ifndef TESSERA_IMAGE_RECOVER_H
#define TESSERA_IMAGE_RECOVER_H

#include "tessera/image.h"

struct image_recovery;
struct image_recovery_options {
    const struct caller *caller; /* an administrator; it must stay valid until the callback */
    struct chunk_id manifest;
    uint64_t hosts[REPLICA_HOSTS_MAX]; /* these are asked first, and then all other image hosts */
    size_t host_count;
    /* Runs once. 0 with {"outcome", "image_id", "name", "size", "disk_format"}, where the outcome
     * is "recovered", or "in_use" (an image has the data already).
     * TSR_EBUSY: another recovery of it runs, or is being aborted.
     * TSR_EGONE: a part of the data is on no host. TSR_EMEDIA: the inspection refuses it. */
    image_cb cb;
    void *arg;
};
struct image_recovery *image_recover(struct image_ctx *ctx,
                                     const struct image_recovery_options *options);
/* Ends the recovery soon. The callback still runs, but not inside this call. */
void image_recover_stop(struct image_recovery *r);

#endif
