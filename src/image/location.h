/* Patches of /locations. Private to image/. */
#ifndef IMAGE_LOCATION_H
#define IMAGE_LOCATION_H

#include "tessera/image.h"

/* One operation on the locations of @image, which is the record as the patch has changed it so far.
 * The right was checked. @verb: add, replace, remove; @place: "-" or a number, NULL for replace;
 * @value: an entry, the list, or NULL. For an image with data, *list_out is the new list. For a
 * `queued` image, *source_out is the entry whose data the image must get. New references.
 * TSR_EINVAL, TSR_EFORBIDDEN, TSR_ECONFLICT, TSR_ETOOBIG. */
int location_change(const struct image_limits *limits, const json_t *image, const char *verb,
                    const char *place, const json_t *value, json_t **list_out, json_t **source_out,
                    struct err *err);

/* TSR_EINVAL if @value, an entry or a list of them, has a cinder:// URL. After 400, Cinder deletes
 * its clone and uploads the data. After 403 it fails and leaves the clone behind, so this check
 * comes before the rules on who may set locations. */
int location_check_scheme(const json_t *value, struct err *err);

/* Fetches the data of @source into the image. Answers like an import, but only when it is over, or
 * after 20 seconds; 0 does not say which. */
void location_fetch(struct image_ctx *ctx, const struct caller *caller, const char *id,
                    const json_t *source, const char *request_id, image_cb cb, void *arg);

#endif
