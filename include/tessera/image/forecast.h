/* A client may hash or convert for an hour before it creates an image, so it can ask first whether
 * the upload would be refused. Thread: the loop of the image_ctx. */
#ifndef TESSERA_IMAGE_FORECAST_H
#define TESSERA_IMAGE_FORECAST_H

#include "tessera/image.h"

/* Why the caller could not create an image with @body for each of the @sizes, an array, and upload
 * so many bytes to it: TSR_EINVAL, TSR_EFORBIDDEN or TSR_ETOOBIG. 0 promises nothing for later. */
int image_forecast(const struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
                   const json_t *body, const json_t *sizes, struct err *err);

#endif
