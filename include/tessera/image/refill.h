/* Gives an image that has lost its data the same bytes again (docs/restore.md). The image's record
 * decides: data whose manifest has another digest is refused. So nothing is inspected, no quota is
 * used, and only the list of replicas changes. A mapped image also takes its own bytes instead of
 * its stored form. Thread: the loop of the image_ctx. Callbacks never run inside a call. */
#ifndef TESSERA_IMAGE_REFILL_H
#define TESSERA_IMAGE_REFILL_H

#include "tessera/image.h"

struct image_refill;
struct image_refill_options {
    const json_t *record; /* of the image; not needed after the call */
    const char *request;  /* for logs */
    void (*on_drain)(void *arg);
    /* 0: hosts have sealed the data, and the log knows that. The refill is gone afterwards. */
    void (*on_end)(void *arg, int status, const struct err *err);
    void *arg;
};
/* Refuses an image without data, a @length that none of its forms has, and a lack of hosts or room.
 */
int image_refill_start(struct image_ctx *ctx, const struct image_refill_options *options,
                       int64_t length, struct image_refill **out, struct err *err);
/* False: pause until on_drain or on_end. */
bool image_refill_write(struct image_refill *f, const void *data, size_t size);
void image_refill_finish(struct image_refill *f);
/* No callback comes afterwards, and @f is gone. */
void image_refill_abort(struct image_refill *f);

#endif
