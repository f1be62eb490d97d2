/* Readers of the images that have a map (model/image_map.h). They give the image's own bytes, and
 * check each chunk against the plain manifest before its first byte leaves. Offsets and sizes are
 * those of the image. Everything else is as in tessera/replica.h, and so is their memory: they put
 * a chunk together where another reader would fetch it. */
#ifndef TESSERA_REPLICA_MAPPED_H
#define TESSERA_REPLICA_MAPPED_H

#include "tessera/replica.h"

struct image_map;

/* Says that the manifest with which @r was opened is a stored one. Call it right after opening.
 * The callback of the open gets TSR_ECORRUPT if the data has no valid map. */
void replica_reader_through_map(struct replica_reader *r);
/* As replica_reader_supplied, but @manifest is the stored one with the name @id, and the reader is
 * open only when @cb runs. @ctx also needs a cpu_pool and reserve_buffers. */
struct replica_reader *
replica_reader_supplied_map(struct replica_ctx *ctx, const struct chunk_id *id,
                            const struct manifest *manifest, uint64_t offset, uint64_t length,
                            struct replica_supplier *supplier, replica_open_cb cb, void *arg);
/* These two are valid from a good open until the close. */
uint64_t replica_reader_stored_size(const struct replica_reader *r);
const struct image_map *replica_reader_map(const struct replica_reader *r);

#endif
