/* Pieces of unfinished uploads (image/pieces.h) that this host keeps.
 *
 * A piece is a sealed manifest that no image refers to yet. A row in the index keeps each piece.
 * The rows survive a restart and a rebuild of the other rows, and never expire: whoever knows that
 * an upload is over says so. An upload is named by 16 bytes, like a session. Functions without a
 * request read the index and may run on any thread. */
#ifndef TESSERA_CHUNK_PIECES_H
#define TESSERA_CHUNK_PIECES_H

#include "tessera/chunk.h"

struct chunk_piece {
    uint32_t number, size;
    int64_t at_us; /* wall clock of its request; of two pieces with the same number the newer one is
                      valid */
    struct chunk_id manifest;
    uint8_t sha256[32]; /* of its bytes */
};

/* Makes a manifest the piece, unless a newer one is there already. 0 means that this is durable.
 * TSR_ENOENT: the manifest is not sealed here. */
struct chunk_piece_keep {
    CHUNK_REQ_FIELDS(chunk_piece_keep);
    uint8_t upload[SESSION_ID_SIZE];
    const struct chunk_piece *piece;
};
void chunk_piece_keep(struct chunks *c, struct chunk_piece_keep *req);

/* The `index` of a CLAIM_PIECE whose data has become an active image. Otherwise it is 0, also once
 * another upload sends the same piece. */
enum { CLAIM_PIECE_ASSEMBLED = 1 };

/* The upload is over, and its pieces here are no longer needed. */
struct chunk_pieces_drop {
    CHUNK_REQ_FIELDS(chunk_pieces_drop);
    uint8_t upload[SESSION_ID_SIZE];
    bool stray;     /* the log knows neither the upload nor its end, so the pieces become orphans */
    bool assembled; /* its image is active, so the pieces need no time in the trash */
    /* private */
    size_t dropped; /* in this slice */
};
void chunk_pieces_drop(struct chunks *c, struct chunk_pieces_drop *req);

/* Lists all pieces of an upload, in order, malloc'ed. */
int chunk_pieces(struct chunks *c, const uint8_t upload[SESSION_ID_SIZE],
                 struct chunk_piece **pieces_out, size_t *count_out);
/* The same for those whose number is at least @first, and below @end. */
int chunk_pieces_range(struct chunks *c, const uint8_t upload[SESSION_ID_SIZE], uint32_t first,
                       uint32_t end, struct chunk_piece **pieces_out, size_t *count_out);
/* Finds the next upload after @upload that has pieces here (zeros: the first one). TSR_ENOENT:
 * there are no more. */
int chunk_piece_next(struct chunks *c, uint8_t upload[SESSION_ID_SIZE]);
/* Whether the manifest is a piece here. */
int chunk_manifest_in_piece(struct chunks *c, const struct chunk_id *id, bool *out);

#endif
