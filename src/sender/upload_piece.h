/* One piece of an upload in memory. While it fills, a pool encodes it as records
 * (model/piece_records.h). The plain bytes stay, because a host may refuse the records.
 * Thread: the loop's. */
#ifndef SENDER_UPLOAD_PIECE_H
#define SENDER_UPLOAD_PIECE_H

#include "tessera/base/buf.h"
#include "tessera/sys/loop.h"

struct upload_piece;
/* A full piece has @bytes. @cb runs whenever the pool has encoded a part of it. */
struct upload_piece *upload_piece_new(struct loop *loop, struct pool *pool, size_t bytes,
                                      void (*cb)(void *arg), void *arg);
/* No callback comes afterwards. Clears *@handle, which may be NULL. */
void upload_piece_free(struct upload_piece **handle);

/* Takes up to SENDER_APPEND_MAX bytes, even if only a part fits. The piece must not be full. */
void upload_piece_append(struct upload_piece *p, const void *data, size_t size);
bool upload_piece_is_full(const struct upload_piece *p);
/* Lets the pool encode what has come, within the encoder's @allowance. @ended: no more will come.
 * True: the piece is complete, and ready to be sent. */
bool upload_piece_encode(struct upload_piece *p, double allowance, bool ended);
const struct buf *upload_piece_plain(const struct upload_piece *p);

/* The rest is for a piece that is ready. */

/* Moves the bytes that did not fit to the empty piece @next. */
void upload_piece_pass_surplus(struct upload_piece *p, struct upload_piece *next);
/* NULL: the piece has hardly shrunk. */
const struct buf *upload_piece_records(const struct upload_piece *p);
void upload_piece_clear(struct upload_piece *p);

#endif
