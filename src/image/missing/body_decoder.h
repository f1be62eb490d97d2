/* Decodes chunks that arrive as records (model/chunk_stream.h), one at a time and on the cpu pool.
 * Private to image/. Thread: the loop's. Callbacks never run inside a call. */
#ifndef IMAGE_MISSING_BODY_DECODER_H
#define IMAGE_MISSING_BODY_DECODER_H

#include "tessera/replica.h"

struct body_decoder;
/* Gets the plain bytes of one record, or TSR_ECORRUPT or TSR_ENOMEM. */
typedef void (*body_decoder_cb)(void *arg, int status, const void *data, size_t size);
struct body_decoder *body_decoder_new(struct replica_ctx *ctx, body_decoder_cb cb, void *arg);
/* A whole chunk that came as a frame, and the digest of what was unpacked from that. */
struct body_frame {
    const void *data;
    size_t size;
    struct chunk_id chunk;
};
/* Makes the decoder hash such chunks. Call it before the first bytes. */
void body_decoder_keep_frames(struct body_decoder *d);
/* Valid during the callback. NULL: its record is no such chunk, or frames are not kept. */
const struct body_frame *body_decoder_frame(const struct body_decoder *d);
/* Takes the next bytes. True: it needs more. False: the callback follows. Call it without bytes
 * after that, because it may have another record. */
bool body_decoder_feed(struct body_decoder *d, const void *data, size_t size);
bool body_decoder_is_within_record(const struct body_decoder *d);
/* No callback comes afterwards. @d may be NULL. */
void body_decoder_free(struct body_decoder *d);

#endif
