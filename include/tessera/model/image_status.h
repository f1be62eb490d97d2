/* The status of an image. Records and commands have its name. Thread: any. */
#ifndef TESSERA_MODEL_IMAGE_STATUS_H
#define TESSERA_MODEL_IMAGE_STATUS_H

#include <stdbool.h>

#include "tessera/base/json.h"

/* Each is a bit, so that several make a set. */
enum image_status {
    IMAGE_STATUS_UNKNOWN = 0, /* none, or one of a later release: it is in no set */
    IMAGE_QUEUED = 1,
    IMAGE_SAVING = 2,
    IMAGE_UPLOADING = 4, /* its data is being staged, or waits for its import */
    IMAGE_IMPORTING = 8,
    IMAGE_ACTIVE = 16,
    IMAGE_DEACTIVATED = 32,
};
enum {
    IMAGE_RECEIVING = IMAGE_SAVING | IMAGE_UPLOADING | IMAGE_IMPORTING,
    IMAGE_COMPLETE = IMAGE_ACTIVE | IMAGE_DEACTIVATED, /* it has its data for good */
};

/* "" for IMAGE_STATUS_UNKNOWN. */
const char *image_status_name(enum image_status status);
/* @name may be NULL. */
enum image_status image_status_find(const char *name);
enum image_status image_status_of(const json_t *image); /* @image may be NULL */
/* Whether the status of @image, which may be NULL, is one of @set. */
bool image_status_in(const json_t *image, unsigned set);

#endif
