/* The routes of /v1/ceph. */
#ifndef API_V1_CEPH_H
#define API_V1_CEPH_H

#include "api/face.h"

extern const struct api_route api_ceph_routes[];

#endif
