/* Hashes chunks for a loop, on the cpu pool.
 *
 * Chunks from the network arrive one after the other, about as fast as OpenSSL hashes them. The
 * queue of tessera/base/digest_batch.h never waits, so it would get each of them alone. But a
 * caller often knows that the next chunk is already under way. It then marks its work with `more`,
 * and such works form a run, which goes to the queue as a whole when its last chunk has come.
 *
 * Only the digest waits for the run. What comes before it, such as packing or unpacking, begins at
 * once and on a thread of its own.
 *
 * While batches are off there are no runs, and each work is an ordinary one of the pool. */
#ifndef TESSERA_SYS_DIGEST_WORK_H
#define TESSERA_SYS_DIGEST_WORK_H

#include "tessera/base/digest_batch.h"
#include "tessera/sys/loop.h"

/* The promised chunk may never come, or only over a thin link. A run ends without it after this
 * time. */
enum { DIGEST_RUN_GAP_MS = 250 };

/* The caller may not touch it, nor the data, until `done` runs. */
struct digest_work {
    struct loop *loop;
    struct digest_input input; /* with size 0, nothing is hashed */
    /* What the chunks of a run have in common, such as their transfer or their sender. */
    uint64_t source;
    /* Another chunk of that source is under way. From the first `done` of the run on, it says
     * instead that the `done` of the run's next chunk follows at once. */
    bool more;
    bool few; /* it is alone in its run, and hashed as by digest_batch_of_few */
    void (*prepare)(struct digest_work *work); /* runs first, on the pool; may be NULL */
    void (*done)(struct digest_work *work);

    /* private */
    struct digest_work *first, *next;
    struct work work;
    bool prepared;
    /* private, and used only in the first work of a run */
    struct pool *pool;
    unsigned awaited; /* one for each `prepare` under way, and one while the run is open */
    struct timer gap;
    struct digest_work *next_open;
};

/* Computes the SHA-256 of the input. A run has at most DIGEST_BATCH works, which end in the order
 * of their submission. Never fails. Thread: the loop's. */
void digest_work_submit(struct pool *pool, struct digest_work *work);
/* No more chunks of @source come for now. Does nothing if it has no open run. Thread: the loop's.
 */
void digest_work_end_run(struct loop *loop, uint64_t source);

#endif
