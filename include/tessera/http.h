/* An HTTP/1.1 server (RFC 9112) on sys/net: heads, bodies in both directions with flow control, and
 * routing. It knows nothing about images. There is one http_server for each loop (worker), and a
 * request stays on its loop.
 *
 * When the head of a request is complete, the handler is called, before the body is read. The
 * handler asks for the body (http_body_collect or http_body_stream), and then answers
 * (http_reply... or http_begin/write/end). Pipelined requests wait. `Expect: 100-continue` is
 * answered when the handler first asks for the body, so a handler that refuses early never gets it.
 * After an early reply the rest of the body is read and dropped, for at most 5 s or 64 MiB, and
 * then the connection is closed with FIN. After http_body_hear_out the whole rest is read.
 *
 * Limits: head 64 KiB (431), 128 headers, idle keep-alive 75 s, 30 s for reading a head, 300 s of
 * silence within a body. Content-Length together with chunked gets 400 and a closed connection.
 * Chunk extensions and trailers are ignored. Thread: the server's loop for everything. */
#ifndef TESSERA_HTTP_H
#define TESSERA_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/sys/net.h"

struct http_server;
struct http_req;

enum http_method {
    HTTP_METHOD_OTHER,
    HTTP_METHOD_GET,
    HTTP_METHOD_HEAD,
    HTTP_METHOD_POST,
    HTTP_METHOD_PUT,
    HTTP_METHOD_PATCH,
    HTTP_METHOD_DELETE,
    HTTP_METHOD_OPTIONS
};

/* Called with a new request's head. The handler must make sure that there is exactly one reply, now
 * or later. */
typedef void (*http_handler_fn)(void *arg, struct http_req *req);

enum { HTTP_COLLECTED_MAX = 64 << 20 };

struct http_options {
    uint64_t head_timeout_ms, idle_timeout_ms, body_timeout_ms; /* 0 = the defaults above */
    size_t collected_max;   /* bytes of all bodies that are being collected; 0 = 64 MiB */
    size_t connections_max; /* 0 = 12,000 */
};

int http_server_new(struct loop *loop, const struct http_options *options, http_handler_fn handler,
                    void *arg, struct http_server **server_out);
/* Like listener_open. A server can have several listeners (TLS, plain, Unix socket). */
int http_server_listen(struct http_server *s, const char *address, struct tls *tls,
                       unsigned *port_out, struct err *err);
/* Closes the listener that was opened with this text, if there is one. Its connections stay. */
void http_server_unlisten(struct http_server *s, const char *address);
/* New connections of the TLS listeners use this certificate from now on. */
void http_server_set_tls(struct http_server *s, struct tls *tls);
/* Stops listening, closes idle connections, lets running requests finish for up to @drain_ms, and
 * then closes everything. A second call changes nothing, and its @cb is not called. */
void http_server_close(struct http_server *s, uint64_t drain_ms, void (*cb)(void *arg), void *arg);
/* Requests in progress; open connections. */
size_t http_server_requests(const struct http_server *s);
size_t http_server_connections(const struct http_server *s);

/* --- the request ---------------------------------------------------------------------------- */
enum http_method http_method(const struct http_req *req);
const char *http_method_text(const struct http_req *req);
/* Path as sent, without query, still percent-encoded: "/v2/images/x". */
const char *http_path(const struct http_req *req);
/* http_path begins @size bytes later from now on. */
void http_path_skip(struct http_req *req, size_t size);
/* Query as sent, without '?'; "" if none. */
const char *http_query(const struct http_req *req);
/* Value of the first header @name (any case), surrounding white space stripped; NULL if absent. */
const char *http_header(const struct http_req *req, const char *name);
/* The n-th header, from 0; false after the last one. */
bool http_header_at(const struct http_req *req, size_t n, const char **name_out,
                    const char **value_out);
/* Declared body length; 0 without a body, -1 when chunked. */
int64_t http_content_length(const struct http_req *req);
bool http_is_1_0(const struct http_req *req);
bool http_has_body(const struct http_req *req); /* chunked, or Content-Length > 0 */
struct conn *http_conn(const struct http_req *req);
struct loop *http_loop(const struct http_req *req);
/* "https://host:port" as the client named it, from the Host header and the scheme of this
 * connection. */
void http_origin(const struct http_req *req, char *out, size_t size);
/* Whether the text is valid as host or host:port in a URL. */
bool http_host_valid(const char *host);
/* "req-<uuid>", or the client's own X-OpenStack-Request-ID if valid (<= 64 of [A-Za-z0-9._-]). */
const char *http_request_id(const struct http_req *req);
/* Data that belongs to the handler. */
void http_set_data(struct http_req *req, void *data);
void *http_data(const struct http_req *req);

/* Called once if the connection breaks before the reply is complete. Free everything that belongs
 * to the request. After this call, or after the end of the reply, @req is gone. May be unset if
 * there is nothing to free. */
void http_on_abort(struct http_req *req, void (*cb)(struct http_req *req));

/* --- its body ------------------------------------------------------------------------------- */
/* Gets the whole body, up to @max bytes. @status 0; TSR_ETOOBIG; TSR_EEOF (the client left, so no
 * reply is possible, and the abort callback follows); TSR_EPROTO (bad chunk); TSR_EUNAVAILABLE (the
 * unfinished bodies exceeded collected_max, and this was the oldest one). The data is valid during
 * the callback. Without a body: status 0 and size 0. */
typedef void (*http_body_cb)(struct http_req *req, int status, const char *data, size_t size);
void http_body_collect(struct http_req *req, size_t max, http_body_cb cb);

/* Gets the body in pieces: @status 0 with size > 0 for each, and then once 0 with size 0 (the end),
 * TSR_EEOF or TSR_EPROTO. After http_body_pause there are no more pieces until http_body_resume. */
void http_body_stream(struct http_req *req, http_body_cb cb);
void http_body_pause(struct http_req *req);
void http_body_resume(struct http_req *req);
/* If the reply ends before the body, the whole rest of the body is read and dropped, as long as it
 * arrives without a pause of 5 s. Use it for long bodies. Clients that retry automatically read no
 * reply before they have sent the whole body, and would see a broken connection instead. */
void http_body_hear_out(struct http_req *req);

/* --- the reply ------------------------------------------------------------------------------ */
/* Adds a header to the reply, before the reply begins. Copies the text. CR and LF in a value are
 * removed. */
void http_set_header(struct http_req *req, const char *name, const char *value);
/* Sends a complete reply; copies @body. Adds Content-Length, Date and x-openstack-request-id. There
 * is no body for HEAD, and neither body nor length for 204 and 304. */
void http_reply(struct http_req *req, int status, const char *content_type, const void *body,
                size_t size);
/* Streamed reply of exactly @length bytes. */
void http_begin(struct http_req *req, int status, const char *content_type, int64_t length);
/* One write at a time. @cb runs when the data was sent, and @data must stay valid until then.
 * @status 0, or the connection is gone (the abort callback follows). */
typedef void (*http_write_cb)(struct http_req *req, int status);
void http_write(struct http_req *req, const void *data, size_t size, http_write_cb cb);
void http_write_file(struct http_req *req, int fd, int64_t offset, size_t size, http_write_cb cb);
/* Ends the present write early. Its memory belongs to the caller again before @cb. The last
 * *cut_out bytes are not sent and must be written again. After an error nothing has changed. */
int http_write_shorten(struct http_req *req, size_t *cut_out);
/* After all bytes were written; @req is gone. */
void http_end(struct http_req *req);
/* Cuts the connection, because the reply cannot be completed. The abort callback does not run, and
 * @req is gone. */
void http_cut(struct http_req *req);
/* Whether http_reply/http_begin was called. */
bool http_replied(const struct http_req *req);

/* --- the access log ------------------------------------------------------------------------- */
/* For all servers of the process; at first it is off. TRANSFERS includes failures. Thread: any. */
enum http_access_log { HTTP_ACCESS_OFF, HTTP_ACCESS_TRANSFERS, HTTP_ACCESS_ALL };
void http_set_access_log(enum http_access_log wanted);

/* What only the handler knows about a request. Its line is written when the request has ended. */
enum { HTTP_NOTE_TEXT = 72 };
struct http_notes {
    bool transfer;               /* it moves image data */
    bool probe;                  /* a health check, for which 503 is an answer and no failure */
    char client[HTTP_NOTE_TEXT]; /* "": the other end of the connection */
    char user[HTTP_NOTE_TEXT], user_name[HTTP_NOTE_TEXT], project[HTTP_NOTE_TEXT];
    char image[HTTP_NOTE_TEXT]; /* whose bytes the client gets, unless the request fails */
    char link[HTTP_NOTE_TEXT];  /* its id. The user has then only made that link. */
    char cache[HTTP_NOTE_TEXT]; /* the name of the cache that gets a grant */
    char cause[ERR_MSG_SIZE];
};
struct http_notes *http_notes(struct http_req *req);
void http_note_user(struct http_req *req, const char *user, const char *user_name,
                    const char *project);
/* Makes the request a transfer that gives the client the bytes of that image. */
void http_note_image(struct http_req *req, const char *id);
/* Says why the request fails or is cut. The first cause counts. */
void http_note_cause(struct http_req *req, const char *cause);

/* --- pure parts ----------------------------------------------------------------------------- */
/* Range header (RFC 9110 section 14.2) against a size. */
enum http_range { HTTP_RANGE_NONE, HTTP_RANGE_ONE, HTTP_RANGE_MANY, HTTP_RANGE_BAD };
/* NONE: absent or empty value. BAD: malformed, another unit, first >= size, "-0". */
enum http_range http_range_parse(const char *value, int64_t size, int64_t *first_out,
                                 int64_t *length_out);

/* The percent-decoded segments of a path, at most 16. False: a bad escape, a 0 byte, or too many.
 * An empty segment (from a trailing or double slash) stays as "". */
enum { HTTP_SEGMENTS_MAX = 16 };
struct http_segments {
    size_t count;
    char *segment[HTTP_SEGMENTS_MAX];
    char *memory;
};
bool http_segments_parse(const char *path, struct http_segments *out);
void http_segments_free(struct http_segments *segments);

/* The decoded query parameters in order ('+' is a space). No item is NULL. */
struct http_param {
    char *name, *value;
};
struct http_params {
    size_t count;
    struct http_param *items;
    char *memory;
};
/* TSR_EINVAL: bad escape or not UTF-8. */
int http_params_parse(const char *query, struct http_params *out);
void http_params_free(struct http_params *params);
/* First value of @name or NULL. */
const char *http_param(const struct http_params *params, const char *name);

#endif
