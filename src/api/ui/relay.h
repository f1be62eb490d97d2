/* GET /v1/project-names: the names of an external Keystone's projects that the caller may know. */
#ifndef API_UI_RELAY_H
#define API_UI_RELAY_H

#include "api/face.h"

void relay_project_names(struct api_req *r);

#endif
