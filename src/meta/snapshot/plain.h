/* What a backup without secrets has of the records. */
#ifndef META_SNAPSHOT_PLAIN_H
#define META_SNAPSHOT_PLAIN_H

#include "tessera/base/json.h"

enum { PLAIN_UNKNOWN_TEXT = 80 };

/* Reduces a directory entry to what the row of its @kind allows (meta/kinds.h). TSR_ENOENT: the
 * whole entry stays out. TSR_ENOMEM. If this release does not know the kind or one of the fields,
 * @unknown names it, and otherwise stays as it is. */
int plain_entry(const char *kind, json_t *entry, char unknown[PLAIN_UNKNOWN_TEXT]);
/* False: plain_image would not change the image with this record. */
bool plain_image_has_urls(const char *text, size_t size);
/* Takes the credentials out of the URLs from which the image came. TSR_ENOMEM. */
int plain_image(json_t *image);
/* Moves the settings that contain secrets to `hidden` (meta/settings.h). TSR_ENOMEM. */
int plain_settings(json_t *record);

#endif
