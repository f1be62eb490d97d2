/* The handlers of /v1/runs. Their routes are in backup.c. */
#ifndef API_V1_RUNS_H
#define API_V1_RUNS_H

#include "api/face.h"

void api_runs_post(struct api_req *r);
void api_runs_delete(struct api_req *r);

#endif
