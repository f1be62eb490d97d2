/* What others need to know of download.c besides tessera/image.h. */
#ifndef IMAGE_DOWNLOAD_H
#define IMAGE_DOWNLOAD_H

#include "tessera/base/json.h"

/* Whether the image's @record names a host with a complete replica. */
bool download_has_replica(const json_t *record);

#endif
