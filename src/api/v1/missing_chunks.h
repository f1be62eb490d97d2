/* The routes by which administrators send only the chunks that the cluster lacks. */
#ifndef API_V1_MISSING_CHUNKS_H
#define API_V1_MISSING_CHUNKS_H

#include "api/face.h"

extern const struct api_route api_missing_chunks_routes[];

#endif
