/* The client through which the command calls Tessera, Glance and Cinder. A site is one such
 * service, and several threads can call it, each through its own link. The client adds the token
 * and the trust, and repeats requests by a policy of client/retry.h. Calls block.
 *
 * After a 401 it gets a new token (client/shared_token.h) and sends the request again, unless its
 * body comes from a function. If there is no new token, the reply says why in the form of a
 * refusal: 401 if the login has ended, and 503 if the identity service is unavailable.
 *
 * Lifetime: site_add_server -> site_link_new -> calls -> site_link_free. A link without a session
 * connects for each call. */
#ifndef TESSERA_CLIENT_H
#define TESSERA_CLIENT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/client/retry.h"
#include "tessera/client/shared_token.h"
#include "tessera/sys/http_client.h"

enum { SITE_URL = 600, SITE_SERVERS = 16, SITE_HEADERS = 8 };

/* The SHA-256 fingerprints of certificates that are trusted without an authority. */
struct site_pins {
    uint8_t sha256[SITE_SERVERS][32];
    unsigned count;
};
/* Adds a fingerprint in hexadecimal digits, with or without colons. False: it is none. */
bool site_pins_add(struct site_pins *pins, const char *text);

struct site_server {
    char url[SITE_URL];             /* the part before /v2 */
    atomic_ullong skipped_until_ms; /* it is not asked for data before this time */
    /* private */
    atomic_uint trust; /* what worked last: 0 for the authorities, or the number of a pin */
};

struct site {
    const char *name; /* "Glance" or "Tessera", for messages */
    /* The first one is the service. The others may have image data that it lacks. */
    struct site_server servers[SITE_SERVERS];
    size_t server_count;
    const struct site_pins *pins; /* may be NULL */
    const json_t *cloud;          /* how it is reached and trusted; may be NULL */
    const char *socket, *ca_file; /* these go before @cloud */
    const char *header;           /* every request has it; may be NULL */
    bool needs_quorum;            /* site_call fails if a host answers from an old state */
    bool interruptible;           /* after interrupt_came, calls end with TSR_ECANCELED */
    uint64_t stall_ms;            /* how long site_call bears silence; 0: two minutes */
    struct shared_token *token;   /* borrowed; NULL: requests have none */
    struct login_way login;       /* how it is renewed */
};

/* Does nothing if the site has this server already, or has no room for it. */
void site_add_server(struct site *s, const char *url);

/* One thread's connection to a site. */
struct site_link {
    struct site *site;
    struct http_client_session *session;
    size_t server;       /* which of the site's servers is called */
    bool sends_password; /* a 401 may be about that, so the request is not sent again */
    enum retry_policy retry;
    bool impatient; /* suspends @retry */
    /* A host that fails or has no quorum is not asked again on the same connection, because a load
     * balancer chooses a better one only for a new connection. */
    bool leaves_failing_host;
};
struct site_link site_link_new(struct site *site);
void site_link_free(struct site_link *link);
/* A link that is freed when its block ends. */
#define site_link_auto_t struct site_link __attribute__((cleanup(site_link_free)))

/* Sends JSON (or NULL) and receives JSON (may be NULL; a new reference, also if the call was
 * refused). Returns the HTTP status or a negative code. If the status is not 2xx, @err (may be
 * NULL) has a message. */
int site_call(struct site_link *link, const char *method, const char *path, const json_t *body,
              json_t **out, struct err *err);
/* The same for a caller that sets the timeouts or the content_type in @request, and reads the reply
 * itself. The default type is the kind of JSON that the route takes. Otherwise as site_transfer. */
int site_send_json(struct site_link *link, const char *path,
                   const struct http_client_request *request, const json_t *body,
                   struct http_client_reply *reply, struct err *err);
/* A call that sends or receives data. @request has everything except the session, token and trust,
 * and at most SITE_HEADERS headers. Its URL counts only if @path is NULL. @reply is as with
 * http_client_call; free it if the status is not negative. */
int site_transfer(struct site_link *link, const char *path,
                  const struct http_client_request *request, struct http_client_reply *reply,
                  struct err *err);
/* The reason of a refusal that the client has made up in place of a service's. */
#define SITE_MADE_UP "made_up"
/* The end of a message about @answer, such as " (HTTP 404)". It is empty if no service has sent
 * that status. */
struct status_note {
    char text[24];
};
struct status_note site_status_note(int status, const json_t *answer);
/* Gets the message of a refusal, from JSON or from the text of an HTML page, and its code:
 * TSR_EUNAUTHORIZED, TSR_EFORBIDDEN, TSR_EUNAVAILABLE or TSR_EINVAL. */
void site_refusal(const struct site *site, const struct http_client_reply *reply, struct err *err);
/* The same for a request for @path. A 404 or a redirect names the URL, which may be the mistake. */
void site_refusal_at(const struct site_link *link, const char *path,
                     const struct http_client_reply *reply, struct err *err);

/* Calls @fn for every image that the site lists, including hidden ones, and for some of them twice.
 * If @fn does not return 0, it stops and returns that value. */
int site_each_image(struct site_link *link, int (*fn)(void *arg, const json_t *image), void *arg,
                    struct err *err);
/* The same with further parameters of the query, such as "&status=active". */
int site_each_image_with(struct site_link *link, const char *filter,
                         int (*fn)(void *arg, const json_t *image), void *arg, struct err *err);

#endif
