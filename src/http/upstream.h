/* A proxy's connection to a server, for one request after the other. No event comes inside a call
 * of this header, and each event may close the connection. Thread: the loop's. */
#ifndef HTTP_UPSTREAM_H
#define HTTP_UPSTREAM_H

#include "http/head.h"
#include "tessera/base/buf.h"
#include "tessera/base/list.h"
#include "tessera/http/proxy.h"

struct upstream;

struct upstream_events {
    void (*connected)(void *arg, const struct conn *conn);
    void (*sent)(void *arg);                         /* there is room in the output again */
    void (*invited)(void *arg);                      /* 100 Continue */
    void (*head)(void *arg, struct http_head *head); /* the callback owns the head's memory */
    void (*data)(void *arg, const char *data, size_t size); /* whatever follows the head */
    /* The server has sent nothing and completed no handshake for so long. This repeats. */
    void (*silent)(void *arg, uint64_t ms);
    void (*failed)(void *arg, int status);
};

/* Returns 0, TSR_EINVAL or TSR_ENOMEM. */
int upstream_open(struct loop *loop, const char *address, struct tls *tls,
                  const struct upstream_events *events, void *arg, struct upstream **out);
void upstream_close(struct upstream *u); /* NULL is fine */

/* Append to the output, and then flush it. */
struct buf *upstream_output(struct upstream *u);
void upstream_flush(struct upstream *u);
void upstream_pause(struct upstream *u, bool paused);
const struct conn *upstream_conn(const struct upstream *u);

/* Keeps the connection in @idle after a complete exchange, until it ends or is too old. */
void upstream_keep(struct upstream *u, struct list *idle);
/* Takes an open connection to @address out of @idle, or returns NULL. */
struct upstream *upstream_reuse(struct list *idle, const char *address,
                                const struct upstream_events *events, void *arg);
void upstream_close_idle(struct list *idle);

#endif
