/* The routes of manifest.c, for the list in route.c. */
#ifndef API_V1_MANIFEST_H
#define API_V1_MANIFEST_H

#include "api/face.h"

extern const struct api_route api_manifest_routes[];

#endif
