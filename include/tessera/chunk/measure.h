/* Reads for the count of disk space. That count is only displayed, so unlike other reads these
 * quarantine nothing, and note no loss. Both fail with TSR_EIO while the disk is gone or hangs. */
#ifndef TESSERA_CHUNK_MEASURE_H
#define TESSERA_CHUNK_MEASURE_H

#include "tessera/chunk.h"

/* Adds up the blocks of these chunks' files, without reading them. */
struct chunk_measure {
    CHUNK_REQ_FIELDS(chunk_measure);
    const struct chunk_id *ids;
    size_t id_count;
    /* out */
    int64_t bytes;
    size_t missing_count;
};
void chunk_measure(struct chunks *c, struct chunk_measure *req);

/* Otherwise like chunk_manifest_get. */
void chunk_manifest_peek(struct chunks *c, struct chunk_manifest_get *req);

#endif
