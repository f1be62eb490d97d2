/* What the log wants from this host for one image. Pure. Private to the replicator. */
#ifndef REPAIR_WANTED_H
#define REPAIR_WANTED_H

#include "tessera/chunk.h"
#include "tessera/meta.h"
#include "tessera/repair/image_data.h"

/* Hosts that may have the data: first those with a recorded replica, and then the rest of the
 * placement, which may have it without having reported it. */
size_t wanted_sources(const struct image_data *image, uint64_t *out, size_t max);

/* The command that records whether @host has the replica of @id. NULL: out of memory. */
json_t *wanted_report(const struct chunk_id *id, uint64_t host, bool present);

/* Whether this image can do without the replica on @host. */
enum verdict {
    VERDICT_KEEP,
    VERDICT_DROP,
    VERDICT_TELL_THEN_DROP, /* the record names this replica, so the log must be told first */
    VERDICT_ORPHAN,         /* keep it, and find out whether the store is only behind (drop.c) */
};
enum verdict wanted_verdict(const struct image_data *image, uint64_t host);
/* Whether all images with the data of @id can. TSR_*. */
int wanted_verdict_all(struct meta_view *view, const struct chunk_id *id, uint64_t host,
                       enum verdict *out);
/* Whether a host that should have the data of @id is not recorded as up. It may then lack what the
 * record says. TSR_*. */
int wanted_in_doubt(struct meta_view *view, const struct chunk_id *id, bool *out);
/* Finds an image with the data of @id that has no recorded replica on @self, although a host of its
 * placement is down or lacks the replica. TSR_*. */
int wanted_unrecorded(struct meta_view *view, const struct chunk_id *id, uint64_t self,
                      struct image_data *out, bool *found_out);
/* The hosts except @self that should have the data of @id, for any image. TSR_ETOOBIG: more than
 * @max; TSR_*. */
int wanted_holders(struct meta_view *view, const struct chunk_id *id, uint64_t self, uint64_t *out,
                   size_t max, size_t *count_out);

#endif
