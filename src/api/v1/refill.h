/* The handler of PUT /v1/images/{}/data. Its route is in backup.c. */
#ifndef API_V1_REFILL_H
#define API_V1_REFILL_H

#include "api/face.h"

void api_refill_put(struct api_req *r);

#endif
