/* Checks the data of an upload while it arrives: its length, its disk format and its signature.
 * Private to image/. */
#ifndef IMAGE_UPLOAD_JUDGE_H
#define IMAGE_UPLOAD_JUDGE_H

#include "image/upload/signed_data.h"
#include "tessera/image.h"
#include "tessera/inspect.h"

/* This is a part of an upload. */
struct judge {
    struct image_ctx *ctx;
    const struct image_upload_options *o; /* the upload's */
    struct inspect *inspect;              /* NULL: staged data, which its import inspects */
    bool told;                            /* the record says what the data is (verdict.h) */
    struct signed_data *signature;        /* NULL: the image is not signed */
};

/* @image: the record, which says what the data should be. */
int judge_begin(struct judge *j, struct image_ctx *ctx, const struct image_upload_options *o,
                const json_t *image, struct err *err);
/* Call this when image.saving has been applied: from then on the formats of the image @id cannot
 * change. */
int judge_again(struct judge *j, const char *id, struct err *err);
/* The next @size bytes; @total: all bytes so far, with these. */
int judge_write(struct judge *j, uint64_t total, const void *data, size_t size, struct err *err);
/* Call this after all data. If there is a signature, the caller must still verify it. */
int judge_finish(struct judge *j, uint64_t total, int64_t *virtual_size_out, struct err *err);
/* Would the inspection recognize the rest of a body as such, if a client sent only that? */
bool judge_knows_rest(const struct judge *j);
void judge_end(struct judge *j);

#endif
