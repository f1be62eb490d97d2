/* A host that is recorded as down may only be stalled, so the leader leaves its uploads open for a
 * while (cluster/health.c). But a client that sends the data again has given that upload up, and
 * need not wait for the leader. */
#ifndef IMAGE_UPLOAD_RECLAIM_H
#define IMAGE_UPLOAD_RECLAIM_H

#include "tessera/image.h"

/* Aborts the upload into image @id if its host is down, and if @caller may upload to that image.
 * @caller NULL: the right was checked before. False: nothing is aborted, and @cb will not run. */
bool reclaim_image(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                   void *arg);

#endif
