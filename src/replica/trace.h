/* Tells another host for which request image data moves between the two, so that the request's id
 * is in the logs of both. There is one call and one line for each transfer, not for each chunk. */
#ifndef REPLICA_TRACE_H
#define REPLICA_TRACE_H

#include "tessera/replica.h"

enum { TRACE_TEXT = 80 };

/* What a transfer is for. Empty texts: there is no request, so nothing is logged. */
struct trace {
    char image[TRACE_TEXT], request[TRACE_TEXT];
};
/* NULL is an empty text. Longer ones are cut. */
void trace_set(struct trace *t, const char *image, const char *request);
/* @reads: the data comes from @host; otherwise it goes there. */
void trace_send(struct replica_ctx *ctx, const struct trace *t, uint64_t host, bool reads);
/* The handler of PEER_TRACE. */
void trace_serve(void *arg, struct peer_request *req);

#endif
