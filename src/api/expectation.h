/* The condition of a request that changes an image (model/image_facts.h). */
#ifndef API_EXPECTATION_H
#define API_EXPECTATION_H

#include "api/face.h"

/* Reads the header into r->expected. False: it is malformed, and the request has its answer. */
bool api_expectation_read(struct api_req *r);
/* Compares the image that the path names with the condition. False: the request has its answer.
 * Another change can still follow before this one, which only image/expected.h rules out. */
bool api_expectation_holds(struct api_req *r);

#endif
