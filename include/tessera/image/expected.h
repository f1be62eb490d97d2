/* Changes that are made only while an image is as their sender has shown it (model/image_facts.h).
 * Thread: the loop of the image_ctx. */
#ifndef TESSERA_IMAGE_EXPECTED_H
#define TESSERA_IMAGE_EXPECTED_H

#include "tessera/image.h"

/* TSR_EPRECONDITION: @record is not as the caller expects. It is compared as the caller sees it, so
 * a condition reveals no protected property. The change must then name the record's version. */
int expected_check(const struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
                   const json_t *record, struct err *err);

#endif
