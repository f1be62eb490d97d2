/* Checks that come before an upload begins. They change nothing. */
#ifndef IMAGE_UPLOAD_PRECHECK_H
#define IMAGE_UPLOAD_PRECHECK_H

#include "tessera/image.h"

/* May @image receive data? Returns TSR_EINVAL if its formats are not set, and TSR_ECONFLICT if it
 * is not queued. */
int upload_check_record(const json_t *image, bool stage, struct err *err);
/* Returns TSR_ECONFLICT if the image has an upload in pieces. */
int upload_check_pieces(struct image_ctx *ctx, const char *id, struct err *err);
/* Returns TSR_ETOOBIG if @size is more than any image may have. */
int upload_check_cap(const struct image_ctx *ctx, uint64_t size, struct err *err);
/* Checks the sizes that the client states. Returns TSR_ETOOBIG, or TSR_EINVAL if they contradict
 * each other. */
int upload_check_size(const struct image_ctx *ctx, const struct image_upload_options *o,
                      struct err *err);
/* All these checks, and that of the quota. */
int upload_check(struct image_ctx *ctx, const json_t *record, const struct image_upload_options *o,
                 struct err *err);

#endif
