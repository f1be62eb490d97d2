/* What hosts and caches add to an error in JSON for the clients of the Image API. */
#ifndef TESSERA_API_ERROR_BODY_H
#define TESSERA_API_ERROR_BODY_H

#include "tessera/base/json.h"

struct http_req;

/* Repeats the message of {"error": {"message": ...}} at the top of @body, where Glance has it, if
 * @req has asked for JSON. glanceclient does that from 4.14 on. Its earlier
 * versions accept anything, and crash on a body with a text at its top. */
void error_body_repeat_message(const struct http_req *req, json_t *body);

#endif
