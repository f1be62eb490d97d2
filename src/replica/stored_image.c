#include "replica/stored_image.h"

#include <stdlib.h>

#include "tessera/replica/manifests.h"
#include "tessera/replica/shared_chunks.h"

/* The shared chunks keep a chunk after its use only for an image with several readers. A source is
 * needed again by the same reader, which therefore counts as two. The sources get an audience of
 * their own, so that this does not keep the chunks that were put together from them.
 *
 * A server's snapshots have most sources in common, so on a host all images have the same audience
 * for them. A cache's supplier must hear of each chunk that its image needs. */
static void enter(struct stored_image *image)
{
    struct shared_chunks *all = image->ctx->shared_chunks;
    bool apart = image->supplier != NULL || image->checked;
    image->audience = apart ? image->id : (struct chunk_id){.bytes = {0}};
    image->audience.bytes[0] ^= 0xff;
    while (all != NULL && image->entered < SHARED_SOURCE_SEATS &&
           shared_chunks_enter(all, &image->audience)) {
        image->entered++;
    }
}

static void got_map(void *arg, int status, const struct manifest *plain, bool here)
{
    struct stored_image *image = arg;
    (void)plain;
    (void)here;
    image->map = status == 0 ? manifests_map(image->map_request) : NULL;
    image->on_open(image, status);
}

static int get_map(struct stored_image *image)
{
    enter(image);
    image->map_request = manifests_get_map(image, got_map, image);
    return image->map_request != NULL ? 0 : TSR_ENOMEM;
}

static void got_manifest(void *arg, int status, const struct manifest *manifest, bool here)
{
    struct stored_image *image = arg;
    image->manifest = manifest;
    image->here = here && !image->guest;
    if (status == 0 && manifest->chunk_bytes != image->ctx->chunk_bytes) {
        status = TSR_ECORRUPT; /* buffers have the cluster's chunk size */
    }
    if (status != 0 || !image->mapped || (status = get_map(image)) != 0) {
        image->on_open(image, status);
    }
}

int stored_image_open(struct stored_image *image)
{
    if (image->supplier != NULL) {
        return get_map(image);
    }
    if (image->lends) {
        enter(image);
    }
    image->manifest_request =
        manifests_get(image->ctx, &image->id, image->sources, got_manifest, image);
    return image->manifest_request != NULL ? 0 : TSR_ENOMEM;
}

/* The map counts no byte twice. So a source whose bytes repeat in the image seems used up too
 * early, but only once. */
bool stored_image_count_copied(struct stored_image *image, const struct map_group *group)
{
    if (image->copied == NULL) {
        image->copied = calloc(image->map->source_count, sizeof(*image->copied));
    }
    uint32_t used = image->map->sources[group->source].used;
    if (image->copied == NULL || image->copied[group->source] >= used) {
        return false;
    }
    image->copied[group->source] += (uint32_t)group->bytes;
    return image->copied[group->source] >= used;
}

void stored_image_close(struct stored_image *image)
{
    if (image->map_request != NULL) {
        manifests_release(image->map_request);
    }
    if (image->manifest_request != NULL) {
        manifests_release(image->manifest_request);
    }
    for (; image->entered > 0; image->entered--) {
        shared_chunks_leave(image->ctx->shared_chunks, &image->audience);
    }
    image->map_request = image->manifest_request = NULL;
    image->manifest = NULL;
    image->map = NULL;
    free(image->copied);
    image->copied = NULL;
}
