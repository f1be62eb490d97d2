/* Requests that no entry of the log can make succeed. */
#ifndef API_IMPOSSIBLE_H
#define API_IMPOSSIBLE_H

#include "api/face.h"

/* Whether the path names something that cannot exist, so that every host answers 404. */
bool impossible_path(const struct api_req *r);

#endif
