/* Copies image data into the cluster by its manifest, for restores and mirrors (ADR 0030).
 *
 * There is one request. Its body has a manifest, and then any number of that manifest's chunks.
 * The hosts store these, and the answer lists the chunks that no host has. So a request without
 * chunks only asks, and a sender repeats the request until the list is empty.
 *
 * The manifest is either that of an image's record, whose hosts then have their replicas again, or
 * that of one piece of a new image. Whoever knows a chunk's name gets its bytes in this way, so all
 * of this is for administrators.
 *
 * Thread: the loop of the image_ctx. Callbacks never run inside a call. */
#ifndef TESSERA_IMAGE_MISSING_CHUNKS_H
#define TESSERA_IMAGE_MISSING_CHUNKS_H

#include "tessera/image.h"

struct image_chunks_upload {
    const char *image;
    const char *manifest;        /* its name, which becomes the upload's fingerprint */
    int64_t length, chunk_bytes; /* of the manifest */
    const struct image_stored_form *stored_form; /* NULL: the manifest has the image's own bytes */
};
/* As image_pieces_start, for an upload whose pieces arrive by their manifests. TSR_ECONFLICT also
 * if this cluster cannot take the data in that form. */
void image_chunks_upload_start(struct image_ctx *ctx, const struct caller *caller,
                               const struct image_chunks_upload *upload, image_cb cb, void *arg);

struct image_chunks;
struct image_chunks_options {
    /* The first four are not needed after the call. */
    const struct caller *caller;
    const json_t *record; /* of an image that has had its data; NULL: the request is for a piece */
    const char *upload;
    uint32_t piece;
    bool as_records; /* the chunks come as in model/chunk_stream.h, and not as their plain bytes */
    void (*on_ready)(void *arg); /* the body may come */
    void (*on_drain)(void *arg);
    /* Result: {"missing": [[first, last], ...]}. A failure may come at any time. The request is
     * gone afterwards. */
    image_cb on_end;
    void *arg;
};
struct image_chunks *image_chunks_start(struct image_ctx *ctx,
                                        const struct image_chunks_options *options);
/* False: pause until on_drain or on_end. */
bool image_chunks_write(struct image_chunks *r, const void *data, size_t size);
void image_chunks_finish(struct image_chunks *r);
/* The client is gone. No callback comes afterwards. */
void image_chunks_abort(struct image_chunks *r);

#endif
