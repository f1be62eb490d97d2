/* The handlers of v1/pair.c. Private to api/. */
#ifndef API_V1_PAIR_H
#define API_V1_PAIR_H

#include "api/face.h"

void api_pair_takeover(struct api_req *r);
void api_pair_fence_status(struct api_req *r);

#endif
