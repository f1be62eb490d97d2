/* The check of an index that was not closed in order (docs/adr/0014-several-disks.md).
 *
 * It runs in the background, while the host reads and stores as usual. Until it ends, the rows
 * prove neither that a chunk is here nor that nothing needs it. So drops get TSR_EBUSY, nothing is
 * collected, nothing in the trash is due, and the orphans cannot be listed. Thread: any. */
#ifndef TESSERA_CHUNK_INDEX_CHECK_H
#define TESSERA_CHUNK_INDEX_CHECK_H

#include "tessera/chunk.h"

/* Once this is false, it stays so until the service closes. */
bool chunks_checking(const struct chunks *c);

struct chunks_check_progress {
    uint64_t running_ms;
    unsigned percent;
    int error; /* why the last attempt has failed, or 0; the check tries again by itself */
};
struct chunks_check_progress chunks_check_progress(const struct chunks *c);

/* Closes the index in order for a process that is about to end without waiting for its requests.
 * Reads go on, but every later change gets TSR_ECANCELED, whatever the result. TSR_EBUSY: the index
 * does not describe the disks at this moment, so the next start checks it. */
struct chunk_freeze {
    CHUNK_REQ_FIELDS(chunk_freeze);
};
void chunk_freeze(struct chunks *c, struct chunk_freeze *req);

#endif
