/* Orphaned chunks, and the operator's removal of orphans.
 *
 * A chunk is an orphan if no manifest here refers to it and the index does not know why it was
 * written or let go: it was found on a disk, or its manifest is damaged. It is never collected. */
#ifndef TESSERA_CHUNK_ORPHANS_H
#define TESSERA_CHUNK_ORPHANS_H

#include "tessera/chunk.h"

/* Lists the orphaned chunks in the order of their names. */
struct chunk_orphans_list {
    CHUNK_REQ_FIELDS(chunk_orphans_list);
    /* out */
    struct chunk_id *ids; /* malloc'ed */
    size_t count;
    int64_t bytes;
};
void chunk_orphans_list(struct chunks *c, struct chunk_orphans_list *req);

/* The operator gives up these manifests and chunks, so they go to the trash unless something needs
 * them. Durable at 0. The request may shorten the arrays. */
struct chunk_orphans_remove {
    CHUNK_REQ_FIELDS(chunk_orphans_remove);
    struct chunk_id *manifests, *chunks;
    size_t manifest_count, chunk_count;
    int64_t written_before_us; /* not 0: leave out the files that are newer */
};
void chunk_orphans_remove(struct chunks *c, struct chunk_orphans_remove *req);

#endif
