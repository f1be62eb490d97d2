/* GET /v1/image-faults: the images whose status looks better than they are. */
#ifndef API_UI_FAULTS_H
#define API_UI_FAULTS_H

#include "api/face.h"

void faults_list(struct api_req *r);

#endif
