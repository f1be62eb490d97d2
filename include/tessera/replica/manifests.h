/* The decoded manifests and maps that the readers of a host share.
 *
 * The manifest of an image of 1 TiB has 8 MiB. If each reader loaded its own, a range of 512 bytes
 * would cost that much reading, hashing and memory. A manifest is named by its digest, so one in
 * memory is never wrong. But it does not show that any disk still has it. So repair, and whoever
 * confirms a replica or deletes data, reads the file instead. Thread: any. */
#ifndef TESSERA_REPLICA_MANIFESTS_H
#define TESSERA_REPLICA_MANIFESTS_H

#include "tessera/model/manifest.h"

enum {
    MANIFESTS_CHUNKS_MIN = 128, /* a smaller one is a single page of its file, and is not kept */
    MANIFESTS_FRESH_MS = 60000, /* then a reader loads it again, and so notices a damaged file */
};

struct manifests;
/* Manifests that nobody uses are kept while all together take at most @budget_bytes. NULL: out of
 * memory. */
struct manifests *manifests_new(size_t budget_bytes);
/* All manifests must have been released. @all may be NULL. */
void manifests_free(struct manifests *all);
/* Frees those that are neither used nor fresh. Call it every few seconds. */
void manifests_shrink(struct manifests *all, uint64_t now_ms);
size_t manifests_bytes(struct manifests *all);

struct replica_ctx;
struct source_set;
struct manifests_request;
/* Status 0: @manifest is valid until manifests_release. @here: this host has a replica of it. The
 * errors are those of manifest_fetch_cb. */
typedef void (*manifests_cb)(void *arg, int status, const struct manifest *manifest, bool here);
/* Gets a manifest from ctx->manifests, or else as manifest_fetch_start does. @cb runs later, on the
 * context's loop. NULL: out of memory. */
struct manifests_request *manifests_get(struct replica_ctx *ctx, const struct chunk_id *id,
                                        struct source_set *sources, manifests_cb cb, void *arg);
/* The same for the map of @image, which has its manifest already. @cb gets the plain manifest. */
struct stored_image;
struct image_map;
struct manifests_request *manifests_get_map(struct stored_image *image, manifests_cb cb, void *arg);
/* The whole map, from a good callback of that request on. */
const struct image_map *manifests_map(const struct manifests_request *request);
/* Each request ends with this call: before, in or after its callback. Thread: the loop's. */
void manifests_release(struct manifests_request *request);

#endif
