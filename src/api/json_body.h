/* Collects the JSON body of a request, within the limit that fits its route. */
#ifndef API_JSON_BODY_H
#define API_JSON_BODY_H

#include "api/face.h"

void json_body_collect(struct api_req *r, http_body_cb cb);
/* For the beginning of that @cb. False: @status is a failure, and the request has ended. */
bool json_body_arrived(struct api_req *r, int status);

#endif
