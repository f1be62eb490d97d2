/* Claims: for whom a manifest is stored here (docs/adr/0016-deleting-needs-a-reason.md).
 *
 * Each seal leaves a claim in the index before the manifest's file is written. The replicator
 * compares the claims with the log, and drops a manifest that no image has only when all of them
 * have ended. A manifest without claims, as after the loss of the index, is never dropped for that
 * reason. The image disks have a copy of the claims of images, which counts too. Functions without
 * a request may run on any thread that may read stores. */
#ifndef TESSERA_CHUNK_CLAIMS_H
#define TESSERA_CHUNK_CLAIMS_H

#include "tessera/base/buf.h"
#include "tessera/chunk.h"

/* Lists the claims on a manifest, malloc'ed. */
int claims_read(struct chunks *c, const struct chunk_id *manifest, struct chunk_claim **out,
                size_t *count_out);

/* Adds some claims and removes others. Claims that a seal has added meanwhile stay. The disks then
 * get a copy of all claims of images, forgotten ones too. */
struct chunk_claims_change {
    CHUNK_REQ_FIELDS(chunk_claims_change);
    struct chunk_id manifest;
    const struct chunk_claim *removed, *added;
    size_t removed_count, added_count;
    /* out */
    bool found_more; /* the disks had claims that the index did not know */
    /* private */
    bool to_disks;
    struct buf on_disks;
};
void claims_change(struct chunks *c, struct chunk_claims_change *req);

/* The log never names the session of a piece. Its id gets a mark instead, by which a host knows
 * that only a piece's row (chunk/pieces.h) can make that seal an acknowledged one. */
void claims_mark_piece_session(uint8_t session[SESSION_ID_SIZE]);

#endif
