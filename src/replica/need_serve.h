/* Answers a host that is about to empty its trash (chunk/need.h). */
#ifndef REPLICA_NEED_SERVE_H
#define REPLICA_NEED_SERVE_H

#include "tessera/peer.h"

/* The handler of PEER_NEED. @chunks is the chunk service. */
void need_serve(void *chunks, struct peer_request *req);

#endif
