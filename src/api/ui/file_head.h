/* POST /v1/uploads/inspect: whether the first bytes of a file show that it is no disk. */
#ifndef API_UI_FILE_HEAD_H
#define API_UI_FILE_HEAD_H

#include "api/face.h"

void file_head_inspect(struct api_req *r);

#endif
