/* Uploads data that can be read only once, such as a pipe, as a stream of pieces (sender.h). */
#ifndef CLIENT_TRANSFER_STREAM_H
#define CLIENT_TRANSFER_STREAM_H

#include "client/transfer/stall.h"
#include "tessera/client/connection.h"
#include "tessera/client/sources.h"

struct stream {
    struct connection *conn; /* afterwards it points at the host that has answered last */
    struct sources hosts;    /* from other_hosts_find */
    const char *image;       /* which was made for this data */
    const json_t *fields;    /* with which it was made */
    int64_t size;            /* -1: not known */
    struct stall stall;
    http_client_read_fn read; /* the calling thread calls it, and it may block for any time */
    void *arg;
    bool is_declined; /* the service has begun no stream, and nothing was read */
};

/* Returns 0 when the image is active, or with `is_declined`. Otherwise it has canceled the stream,
 * and returns the error of `read`, TSR_ECANCELED after a signal (interrupt_catch), or another code
 * whose cause the observer was told. There must be at least one byte. */
int stream_send(struct stream *s);

#endif
