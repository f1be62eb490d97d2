/* The handler of PUT /v1/images/{}/data. Its route is in backup.c. */
#ifndef API_V1_REFILL_H
#define API_V1_REFILL_H

#include "api/face.h"

void api_refill_put(struct api_req *r);
/* Returns the record of the image that the path names, also of one that can only be undeleted, as a
 * new reference. NULL after a refusal. */
json_t *api_refill_record(struct api_req *r);

#endif
