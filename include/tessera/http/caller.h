/* Makes one call after the other to any of several equal servers, and repeats it until one of them
 * answers. So a call must do no harm if it is executed twice. Bodies and replies are in memory.
 *
 * send_hosts.h chooses the server. One that fails, freezes or answers with 5xx is left out until
 * all have failed, and then a new round begins after a pause. Thread: the loop's. */
#ifndef TESSERA_HTTP_CALLER_H
#define TESSERA_HTTP_CALLER_H

#include "tessera/http/proxy.h"
#include "tessera/sys/link_meter.h"

struct http_caller;

struct http_caller_options {
    struct loop *loop;
    /* As in http_proxy_options. */
    size_t (*server)(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS]);
    bool (*accepts)(void *arg, const struct conn *conn);
    struct tls *(*tls)(void *arg); /* for a new connection */
    /* How many of the first servers are believed to work. The others are asked only after these
     * have failed. NULL: all are. */
    size_t (*working)(void *arg);
    void *arg;
};

struct http_call {
    const char *head; /* the whole head of the request; it is copied */
    const void *body; /* must stay valid until the callback */
    size_t size;
    uint64_t wait_ms; /* no round begins after this time, and an attempt that stands still ends */
    bool once;        /* it is only repeated if it was not sent */
    bool new_route;   /* older servers answer 401 or 404, so these are failures too */
    /* @status: of the last reply, or 0 if there was none. It may begin a call or free the caller.
     */
    void (*cb)(void *arg, int status);
    /* Set it if the head has `Expect: 100-continue`. It runs whenever a server asks for the body,
     * and must not end this call. */
    void (*on_invited)(void *arg);
    void *arg;
};

struct http_caller *http_caller_new(const struct http_caller_options *options);
/* A caller whose calls can run beside those of @other. The two share their connections and what
 * they have learned of the servers, and can be freed in any order. */
struct http_caller *http_caller_beside(const struct http_caller *other);
/* No callback comes afterwards. */
void http_caller_free(struct http_caller *c);
/* Replaces a call that is running, which gets no callback. */
void http_caller_start(struct http_caller *c, const struct http_call *call);
void http_caller_cancel(struct http_caller *c);
/* How often the last call was sent. */
unsigned http_caller_sent(const struct http_caller *c);
/* What the bodies of its calls have shown of the network. */
const struct link_meter *http_caller_link(const struct http_caller *c);

/* The last reply of a call. */
struct http_kept_reply;
/* Returns NULL if there was none. */
struct http_kept_reply *http_caller_take(struct http_caller *c);
const char *http_kept_body(const struct http_kept_reply *reply, size_t *size_out);
/* Answers @req with it. */
void http_kept_pass(const struct http_kept_reply *reply, struct http_req *req);
void http_kept_free(struct http_kept_reply *reply); /* NULL is fine */

#endif
