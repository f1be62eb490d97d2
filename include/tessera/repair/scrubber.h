/* The scrubber reads and hashes everything that this host stores, whether or not anybody asks for
 * it. So it finds damage while other hosts still have good copies, and the replicator repairs it.
 * Thread: the loop's, unless a function says otherwise. */
#ifndef TESSERA_REPAIR_SCRUBBER_H
#define TESSERA_REPAIR_SCRUBBER_H

#include "tessera/chunk.h"
#include "tessera/meta.h"

enum { SCRUB_DAYS = 14 }; /* the usual time for a pass */

/* One pass over everything that is stored here. Times are of the wall clock, in microseconds; 0:
 * not yet. */
struct scrub_pass {
    int64_t begun_us, ended_us;
    uint64_t objects, bytes; /* chunks and manifests that were checked */
    uint64_t bad, gone;      /* how many of these were damaged or missing */
};
struct scrub_stats {
    struct scrub_pass now, last; /* now: the present pass, if one has begun */
    int64_t next_us;             /* when the next pass begins; 0: unknown, or there will be none */
    uint32_t done;               /* how much of the present pass is done, in thousandths */
    uint32_t hurry;              /* somebody asked for this pass */
    uint32_t paused, unused;
};

struct scrubber;
/* A pass takes at most @period_ms, or the number of days in the cluster's setting scrub_days. The
 * next one begins when that time is over. 0: there are only passes that somebody asks for. The
 * scrubber continues where the last process stopped.
 *
 * It follows the directory's entry "scrub_order"/"<id of this host>": {paused, calm_at}. While
 * `paused` is true, nothing is read. A pass that was asked for before `calm_at` (a time) goes on at
 * the usual pace. */
int scrubber_new(struct loop *loop, struct chunks *chunks, struct meta *meta, uint64_t self,
                 uint64_t period_ms, struct scrubber **out);
/* The state as of the last object. Any thread, until the scrubber is closed. */
void scrubber_stats(const struct scrubber *s, struct scrub_stats *out);
/* @cb runs later, when nothing is under way any more. */
void scrubber_close(struct scrubber *s, void (*cb)(void *arg), void *arg);

#endif
