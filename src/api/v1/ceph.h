/* The routes of /v1/ceph, and what the Image API tells about Ceph's clients. */
#ifndef API_V1_CEPH_H
#define API_V1_CEPH_H

#include "api/face.h"
#include "tessera/cluster/service_tokens.h"

extern const struct api_route api_ceph_routes[];

/* Notes whether this request, which is of a kind that @service sends, has a service's token. */
void api_ceph_note_service(const struct api_req *r, enum token_service service);

#endif
