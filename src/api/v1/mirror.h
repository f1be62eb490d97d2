/* The routes of mirror.c and compressed.c, for the list in route.c. */
#ifndef API_V1_MIRROR_H
#define API_V1_MIRROR_H

#include "api/face.h"

extern const struct api_route api_mirror_routes[];
extern const struct api_route api_compressed_routes[];

#endif
