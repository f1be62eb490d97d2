/* Why a manifest is stored on this host, or why it may go
 * (docs/adr/0016-deleting-needs-a-reason.md).
 *
 * This compares the manifest's claims (chunk/claims.h) with the records and the endings
 * (meta/endings.h), and changes nothing. A store that is behind makes data look like an orphan, but
 * never like data that has ended. Thread: any that may read stores. */
#ifndef TESSERA_REPAIR_REASON_H
#define TESSERA_REPAIR_REASON_H

#include "tessera/base/buf.h"
#include "tessera/base/map.h"
#include "tessera/chunk.h"
#include "tessera/meta.h"
#include "tessera/repair/image_data.h"

/* If a manifest has several claims, the first of these states that one of them has is its own. */
enum manifest_state {
    MANIFEST_IN_USE,      /* an image or an upload in pieces has it */
    MANIFEST_PENDING,     /* the upload that sealed it is not decided yet */
    MANIFEST_ORPHAN,      /* the log does not explain it */
    MANIFEST_STRAY_PIECE, /* the same, and it is only a part of some image's data */
    MANIFEST_DELETED,     /* a user has deleted its image */
    MANIFEST_REMOVED,     /* an operator has removed it as an orphan */
    MANIFEST_ENDED,       /* it was staged data, a piece, or a write that was never acknowledged */
    MANIFEST_ASSEMBLED,   /* it was a piece, and its image has become active */
};
static inline bool manifest_state_is_orphan(enum manifest_state state)
{
    return state == MANIFEST_ORPHAN || state == MANIFEST_STRAY_PIECE;
}
static inline bool manifest_state_is_reason_to_delete(enum manifest_state state)
{
    return state >= MANIFEST_DELETED;
}

struct manifest_reason {
    enum manifest_state state;
    /* Arrays of struct chunk_claim: the change after which the claims name the present images. */
    struct buf removed, added;
    bool forgotten; /* it is in use, but also has a claim that the log does not explain */
};
/* After 0 the caller frees @out. */
int reason_find(struct chunks *chunks, struct meta_view *view, const struct chunk_id *manifest,
                struct manifest_reason *out);
void reason_free(struct manifest_reason *reason);
/* Judges the @claims that a manifest had when it went to the trash. 0: a user has deleted its
 * images, and all claims have ended. TSR_EBUSY: that is not so. */
int reason_check_deleted(struct meta_view *view, const struct chunk_id *manifest,
                         const struct chunk_claim *claims, size_t count);

/* The claim of @image, as it is at @index of the log. */
struct chunk_claim reason_claim_of(const struct image_data *image, uint64_t index);
/* Adds the sessions of all images that receive data to @out, by their ids as text. */
int reason_open_sessions(struct meta_view *view, struct map *out);
/* The id of the image that `orphans --recover` makes of @manifest. Such an image takes over the
 * claims that the log does not explain, so its deletion frees the data. */
void reason_recovered_id(struct meta_view *view, const struct chunk_id *manifest,
                         char out[UUID_TEXT + 1]);
bool reason_was_recovered(struct meta_view *view, const struct chunk_id *manifest); /* it exists */

#endif
