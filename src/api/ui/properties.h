/* POST /v1/properties/check: which values of an image's properties Nova would reject. */
#ifndef API_UI_PROPERTIES_H
#define API_UI_PROPERTIES_H

#include "api/face.h"

void properties_check(struct api_req *r);

#endif
