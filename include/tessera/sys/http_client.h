/* Outgoing HTTP with blocking calls, for the command line and for joining a cluster. Only this
 * module uses libcurl.
 *
 * A request says which https servers it trusts, in one of three ways: by ca_pem or ca_file (only
 * those authorities), by a pin (the authority or server with that fingerprint, whatever names the
 * certificate has), or not at all (the system's authorities). Thread: any except those of loops,
 * because calls block. A request has one owner, and a session one user at a time. */
#ifndef TESSERA_SYS_HTTP_CLIENT_H
#define TESSERA_SYS_HTTP_CLIENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/buf.h"
#include "tessera/base/err.h"

/* Provides the next piece of the body: writes at most @size bytes to @out and returns their number.
 * 0 ends the body, and a negative code ends the call. */
typedef long (*http_client_read_fn)(void *arg, void *out, size_t size);
/* Takes a piece of a 2xx reply's body. Returns 0, or a negative code, which ends the call. */
typedef int (*http_client_write_fn)(void *arg, const void *data, size_t size);
/* Bytes so far and in total (0 = unknown). */
typedef void (*http_client_progress_fn)(void *arg, int64_t sent, int64_t sent_total,
                                        int64_t received, int64_t received_total);

/* Whether the call may connect to this address. Asked for each address right before the connection
 * is made to exactly that address, so the name cannot lead elsewhere in between. */
struct sockaddr;
typedef bool (*http_client_address_fn)(void *arg, const struct sockaddr *address);

/* Connections that are kept from one call to the next, for one caller at a time (any thread). */
struct http_client_session;
struct http_client_session *http_client_session_new(void); /* NULL when out of memory */
/* Call it before the first call. If a kept connection does not acknowledge a request, the request
 * is then sent again on a new one, so that a host that has vanished costs little more than the
 * connect timeout. Otherwise the call waits for as long as for a reply, which outlasts a longer
 * outage of the link. All requests of the session must be safe to repeat, and have no read_body. */
void http_client_session_replace_silent(struct http_client_session *session);
/* Between two calls: closes the kept connections. @session may be NULL. */
void http_client_session_disconnect(struct http_client_session *session);
void http_client_session_free(struct http_client_session *session);

struct http_client_reply;

/* Zero-initialise it. The caller owns all memory, which is only read. */
struct http_client_request {
    struct http_client_session *session; /* NULL: a connection for this call alone */
    const char *method;                  /* NULL = GET */
    const char *url;                     /* http:// or https:// */
    const char *const *headers; /* "Name: value", header_count of them, without CR and LF */
    size_t header_count;
    const char *content_type; /* of the body; NULL = none */

    const void *body; /* body_size bytes in memory; or */
    size_t body_size;
    http_client_read_fn read_body; /* from a function: read_size bytes, or chunked if it is -1 */
    int64_t read_size;
    /* NULL: into reply.body, which always gets the body of replies other than 2xx */
    http_client_write_fn write_body;
    http_client_progress_fn progress;
    /* Called once with status and headers, before the body of the reply comes. May be NULL. */
    void (*head)(void *arg, const struct http_client_reply *reply);
    void *arg;                              /* of these functions */
    http_client_address_fn address_allowed; /* NULL: every address */
    void *address_arg;
    bool (*stop)(void *arg); /* asked about once a second: true ends the call with TSR_ECANCELED */

    const char *unix_socket; /* connect to this path, whatever host the URL names */
    const char *proxy; /* "http://[USER:PASSWORD@]HOST:PORT"; NULL: connect to the URL's host */
    bool proxy_from_environment; /* without @proxy: follow https_proxy, no_proxy and the like */
    const char *cert_file, *key_file; /* of the client (PEM); the first may contain the key */
    const char *ca_file, *ca_pem;
    /* 32 bytes: the fingerprint (of the DER) of the authority, or of the server's certificate */
    const uint8_t *pin_root_sha256, *pin_leaf_sha256;
    /* For a call that sends no secret and does not trust the reply, or at the user's request. */
    bool any_certificate;

    uint64_t connect_timeout_ms; /* 0 = 15 s */
    uint64_t timeout_ms;         /* whole call; 0 = none */
    uint64_t stall_timeout_ms;   /* how long less than a byte a second may arrive; 0 = 120 s */
    /* How long the other side may leave what was sent to it unconfirmed; 0: as the system has it,
     * which is many minutes. Unlike `progress` it knows a slow line from a dead host. */
    uint64_t send_timeout_ms;
    bool until_close; /* ignore Content-Length, and ask the server to close after the reply */
    size_t reply_max; /* for reply.body; 0 = 16 MiB */
};

struct http_client_reply {
    int status;         /* HTTP status */
    struct buf headers; /* of the last head, as received */
    struct buf body;
};

/* Makes the call. It follows no redirects, and uses a proxy only if asked to. Any HTTP status
 * counts as success (0), so check reply->status. @reply is overwritten. After an error it is empty;
 * after 0 free it with http_client_reply_free. Returns TSR_EINVAL (URL, header), TSR_ECONNECT,
 * TSR_ETIMEOUT, TSR_EUNAUTHORIZED (the server's certificate is not trusted), TSR_ETOOBIG
 * (reply_max), TSR_EEOF (incomplete reply), TSR_EPROTO, TSR_EIO, TSR_ENOMEM, or what read_body or
 * write_body returned. @err (may be NULL) has a sentence. */
int http_client_call(const struct http_client_request *request, struct http_client_reply *reply,
                     struct err *err);
void http_client_reply_free(struct http_client_reply *reply);
/* Value of the first header @name (any case), copied into @out; false if absent or too long. */
bool http_client_header(const struct http_client_reply *reply, const char *name, char *out,
                        size_t out_size);

/* Whether the date in @later is at least a minute after the one in @earlier, both as in headers. */
bool http_client_minute_after(const char *later, const char *earlier);

/* The parts of a URL as the client itself reads it. Numbers that stand for an IPv4 address in
 * octal, hex or fewer parts become dotted decimals, and names become lower case. */
struct http_client_url {
    char scheme[16];
    char host[256]; /* IPv6 addresses without brackets */
    unsigned port;  /* the scheme's default if the URL has none */
    bool has_user;  /* user name or password */
};
/* TSR_EINVAL: not an absolute URL with scheme and host, or its parts are too long. */
int http_client_url_parse(const char *url, struct http_client_url *out);
/* Where a redirect leads: @location relative to @base; @out is freed by free(). TSR_EINVAL,
 * TSR_ENOMEM. */
int http_client_url_join(const char *base, const char *location, char **out);
/* Looks @host up (it may also be an address) and asks @allowed about each of its addresses. 0: at
 * least one is allowed; TSR_EFORBIDDEN: none is; TSR_ECONNECT: there is none. Blocking. */
int http_client_resolve(const char *host, http_client_address_fn allowed, void *arg);

#endif
