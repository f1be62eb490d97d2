/* What Nova has made an image for, as far as its record shows that. */
#ifndef CLI_IMAGE_KIND_H
#define CLI_IMAGE_KIND_H

#include "tessera/base/json.h"

enum kind { KIND_IMAGE, KIND_SNAPSHOT, KIND_BACKUP, KIND_COUNT };

/* KIND_COUNT: none has this name. */
enum kind kind_named(const char *name);
enum kind kind_of_image(const json_t *image);
/* Nova keeps the only disk of a shelved server as a snapshot, which differs from others by its name
 * alone. */
bool kind_is_shelved(const json_t *image);
/* The snapshot of a server on a volume has no data, and only names snapshots in Cinder. Nova gives
 * it no image_type, so its kind is that of a template. */
bool kind_is_volume_snapshot(const json_t *image);

#endif
