/* A stream is an upload in pieces that stands for one PUT of an image's data, so that a cache or
 * the command can continue on another host (sender.h). Its pieces come in order, and its size may
 * be unknown: it then grows with each piece, and takes its quota as it grows.
 *
 * Only the beginning needs a token. The sender chooses a secret, the grant, which opens this one
 * upload from then on. The hosts store only its digest. Errors are those that the PUT would get.
 *
 * Call all of these after a read barrier. Thread: as in pieces.h. */
#ifndef TESSERA_IMAGE_STREAM_H
#define TESSERA_IMAGE_STREAM_H

#include "tessera/base/id.h"
#include "tessera/image.h"
#include "tessera/sender.h"

enum { IMAGE_STREAM_PIECE_BYTES = SENDER_PIECE_MAX };

struct image_stream {
    const char *image;
    uint8_t digest[32];     /* of the grant and the image's id */
    char id[UUID_TEXT + 1]; /* of the upload, which is made of the digest */
    bool chunk_digests;     /* for image_stream_begin: as PIECES_CHUNK_DIGESTS */
    /* Likewise. Its sender renews it every few seconds, and `expires_at` shows each renewal, so
     * that others can tell whether the sender lives. Its image is deleted when it expires. */
    bool attended;
};
/* Borrows @image. TSR_EINVAL: @grant is NULL, or does not have 64 hexadecimal digits. */
int image_stream_init(struct image_stream *s, const char *image, const char *grant,
                      struct err *err);

/* Begins the stream, unless it has begun. Of @put, it uses caller, content_length, size_header and
 * repeats. Result: {"id", "piece_bytes", "repeats", "accepts_records"}. TSR_ECONFLICT also if only
 * a PUT can do it. */
void image_stream_begin(struct image_ctx *ctx, const struct image_stream *s,
                        const struct image_upload_options *put, image_cb cb, void *arg);
/* Makes the upload ready for the piece @number of @size bytes, and restarts its life. With @size 0,
 * it only does the latter. There is no result. At the quota it may wait for some seconds, so the
 * image that @s borrows must live until @cb. */
void image_stream_extend(struct image_ctx *ctx, const struct image_stream *s, uint32_t number,
                         int64_t size, image_cb cb, void *arg);
/* Seals the upload, unless it is sealed. Result: as that of image_pieces_seal. If the check has
 * failed, the call fails with its error. */
void image_stream_seal(struct image_ctx *ctx, const struct image_stream *s, int64_t size,
                       const char *digest, image_cb cb, void *arg);
/* Cancels the upload, if there is one. @cut: the client left without an answer (ADR 0009). */
void image_stream_end(struct image_ctx *ctx, const struct image_stream *s, bool cut, image_cb cb,
                      void *arg);

#endif
