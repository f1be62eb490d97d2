/* What a check has read, and what it could not read. The list of pieces can change at any time, so
 * only this history says which data the image gets. */
#include <stdlib.h>

#include "image/pieces/pieces.h"
#include "tessera/base/need.h"
#include "tessera/base/digest.h"

enum { UNREADABLE_AFTER = 4 }; /* attempts, with growing pauses between them */

void piece_set_digest(const struct piece_found *found, uint32_t count, char out[PIECES_DIGEST_TEXT])
{
    uint8_t sum[DIGEST_MAX];
    struct digest *d = tsr_need(digest_new(DIGEST_SHA256));
    for (uint32_t i = 0; i < count; i++) {
        digest_update(d, found[i].piece.sha256, sizeof(found[i].piece.sha256));
    }
    digest_final(d, sum);
    digest_free(d);
    hex_encode(sum, digest_size(DIGEST_SHA256), out);
}

bool history_open(struct piece_history *h, uint32_t count)
{
    h->read = calloc(count, sizeof(*h->read));
    return h->read != NULL;
}

void history_close(struct piece_history *h)
{
    free(h->read);
    h->read = NULL;
}

bool history_outdated(const struct piece_history *h, uint32_t count, const struct piece_set *set)
{
    for (uint32_t i = 0; i < count; i++) {
        if (set->found[i].hosts != 0 &&
            !chunk_id_equal(&h->read[i].piece.manifest, &set->found[i].piece.manifest)) {
            return true;
        }
    }
    return false;
}

bool history_read_failed(struct piece_history *h, const struct chunk_piece *piece)
{
    bool same = h->failed.number == piece->number && h->failed.at_us == piece->at_us;
    h->failures = same ? h->failures + 1 : 1;
    h->failed = *piece;
    return h->failures >= UNREADABLE_AFTER;
}
