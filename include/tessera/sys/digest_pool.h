/* The threads on which digest_work.h brings chunks to the queue of tessera/base/digest_batch.h.
 *
 * Each caller in a batch occupies a thread, although only one of them computes. So with one thread
 * for each core, single chunks would never fill a batch. Such works get threads of their own, which
 * leaves the limit of the cpu pool for all other works as it is. */
#ifndef TESSERA_SYS_DIGEST_POOL_H
#define TESSERA_SYS_DIGEST_POOL_H

#include "tessera/sys/loop.h"

/* Gives a real pool those threads if batches are on. They are freed with the pool. Call it before
 * the pool is used. Returns 0 or TSR_ENOMEM. */
int thread_pool_add_digest_threads(struct pool *pool);
/* The pool of those threads, or @pool itself if it has none. Thread: any. */
struct pool *pool_for_chunk_digests(struct pool *pool);
/* One of a few lanes of @pool that only reads of chunks use, chosen by any @number. In one lane,
 * all downloads together would get no more turns than one project's uploads. Thread: any. */
struct pool *pool_lane_for_reads(struct pool *pool, unsigned number);
/* How many works @pool itself runs at once; 1 unless it is a real one. Thread: any. */
unsigned pool_thread_count(struct pool *pool);

#endif
