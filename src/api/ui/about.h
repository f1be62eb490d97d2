/* GET /v1/images/{id}/about: what people need to know about an image, and its record does not say.
 */
#ifndef API_UI_ABOUT_H
#define API_UI_ABOUT_H

#include "api/face.h"

void about_image(struct api_req *r);

#endif
