/* Passes requests of an HTTP server on to one of several equal servers, which state the length of
 * each reply. Bodies are streamed in both directions, and connections are kept.
 *
 * GET and HEAD go to the next server after a broken connection or a status of 500, 502, 503 or 504,
 * and a download that has an ETag continues there. Other requests are sent at most once. A server
 * may take any time to answer, as long as it still completes TLS handshakes. Thread: the loop's. */
#ifndef TESSERA_HTTP_PROXY_H
#define TESSERA_HTTP_PROXY_H

#include "tessera/http.h"

enum { HTTP_PROXY_ADDRESS = 320 };

struct http_proxy;

/* Why a request has no reply yet. */
struct http_proxy_failure {
    int status;         /* of the last attempt; TSR_EUNKNOWN: the request may have been executed */
    uint64_t silent_ms; /* how long no server has sent any reply; 0: one has refused this request */
    bool last;          /* the proxy gives up, and the callback must answer */
};

/* A reply names the image whose bytes it has, and the proxy puts that into its own line of the log.
 */
#define HTTP_PROXY_IMAGE_HEADER "X-Tessera-Image"

struct http_proxy_options {
    struct loop *loop;
    /* Writes the address of a server, counted from 0, and returns how many there are. @n may be
     * any number, and wraps around. */
    size_t (*server)(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS]);
    /* A request that is sent at most once goes to the first server that answers HEAD for this path
     * with 200, or to any if none does. May be NULL. */
    const char *health_path;
    /* Whether a server whose certificate is trusted may see requests. */
    bool (*accepts)(void *arg, const struct conn *conn);
    /* Shows a short reply before it is passed on. */
    void (*replied)(void *arg, const struct http_req *req, int status, const char *body,
                    size_t size);
    /* Called each time that all servers have failed. True: it has taken the request. */
    bool (*failed)(void *arg, struct http_req *req, const struct http_proxy_failure *failure);
    /* A GET that has waited for a server is about to succeed. True: the callback has taken the
     * request, and the reply is dropped. May be NULL. */
    bool (*recovered)(void *arg, struct http_req *req);
    void *arg;
};

/* Returns 0 or TSR_ENOMEM. Call http_proxy_set_tls before the first request. */
int http_proxy_new(const struct http_proxy_options *options, struct http_proxy **out);
/* The HTTP server must be closed. */
void http_proxy_free(struct http_proxy *proxy);
void http_proxy_set_tls(struct http_proxy *proxy, struct tls *tls);
/* Takes over an unanswered request. While no server works, it waits for @wait_ms, or for
 * @body_wait_ms once the reply has begun. */
void http_proxy_pass(struct http_proxy *proxy, struct http_req *req, uint64_t wait_ms,
                     uint64_t body_wait_ms);

#endif
