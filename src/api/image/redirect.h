/* Sends new downloads away from a virtual IP that is about to move. Private to api/. */
#ifndef API_IMAGE_REDIRECT_H
#define API_IMAGE_REDIRECT_H

#include "api/face.h"

/* True: the download of @record was answered with 307. */
bool redirect_download(struct api_req *r, const json_t *record);

#endif
