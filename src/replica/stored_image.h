/* The stored form of an image, opened: its manifest, its map if it has one, and the way to its
 * chunks (ADR 0030). The reader of a mapped image uses it, and so does an upload for its base.
 * Thread: the loop of the context. */
#ifndef REPLICA_STORED_IMAGE_H
#define REPLICA_STORED_IMAGE_H

#include "replica/fetch.h"
#include "tessera/model/image_map.h"

struct stored_image {
    /* The owner sets these, and zeroes the rest. */
    struct replica_ctx *ctx;
    struct chunk_id id; /* of the stored manifest */
    bool mapped; /* without a supplier, this may still be set right after stored_image_open */
    bool lends;  /* chunks are borrowed even if it is not mapped */
    /* The image is being checked, so it takes no source that was loaded for another one. This too
     * may be set right after stored_image_open. */
    bool checked;
    bool guest;  /* a replica here may go at any time; set right after stored_image_open */
    bool ranged; /* only a part is read, so its sources stay for the next range; set at any time */
    struct source_set *sources;        /* it stays the owner's */
    struct replica_supplier *supplier; /* or else this, together with `manifest` */
    /* Runs once, later. TSR_ECORRUPT: the data has no valid map. Otherwise as for a reader. */
    void (*on_open)(struct stored_image *image, int status);

    /* valid from a good on_open on */
    const struct manifest *manifest;
    const struct image_map *map; /* NULL unless it is mapped */
    bool here;                   /* this host has a replica, and keeps it */

    /* private */
    struct manifests_request *manifest_request, *map_request;
    struct chunk_id audience; /* its name among the shared chunks */
    unsigned entered;
    unsigned assembling; /* map_chunk.c */
    uint32_t *copied;    /* the bytes of each source so far */
};

/* Returns 0 or TSR_ENOMEM. Close it in either case. */
int stored_image_open(struct stored_image *image);
/* Notes that @group was copied. True: those were the last bytes that the image has of its source.
 */
bool stored_image_count_copied(struct stored_image *image, const struct map_group *group);
/* At any time, after its loans have ended or were left to a pool. No callback comes afterwards. */
void stored_image_close(struct stored_image *image);

#endif
