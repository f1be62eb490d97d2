/* POST /v1/properties/check: which values of an image's properties Nova would reject. */
#ifndef TESSERA_API_UI_PROPERTIES_H
#define TESSERA_API_UI_PROPERTIES_H

#include "api/face.h"

void properties_check(struct api_req *r);

#endif
