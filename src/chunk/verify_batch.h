#ifndef CHUNK_VERIFY_BATCH_H
#define CHUNK_VERIFY_BATCH_H

#include "chunk/chunks.h"
#include "tessera/base/digest_batch.h"

/* Disk pool: reads up to DIGEST_BATCH chunks from the disk and hashes them. sizes_out[i] is the
 * size of a chunk that has the digest of its name. It is 0 for any other, which says nothing about
 * that chunk. @memory is as chunk_check.batch_memory. False: there is no memory, and @sizes_out is
 * unchanged. */
bool verify_batch(struct chunks *c, const struct chunk_id *ids, size_t count, void **memory,
                  size_t *sizes_out);

#endif
