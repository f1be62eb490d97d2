/* The handlers of pair_v1.c. Private to api/. */
#ifndef API_PAIR_V1_H
#define API_PAIR_V1_H

#include "api/face.h"

void api_takeover(struct api_req *r);
void api_fence_status(struct api_req *r);

#endif
