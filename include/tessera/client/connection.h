/* How the command reaches its own cluster: the host in use, and the login. The program chooses
 * both, and transfers and engines then make their calls through it. client.h does the HTTP.
 *
 * Thread: one at a time. A copy of the struct makes calls with other limits, or from another
 * thread. All copies share the token, which any call renews, and only the original frees it. */
#ifndef TESSERA_CLIENT_CONNECTION_H
#define TESSERA_CLIENT_CONNECTION_H

#include "tessera/client.h"
#include "tessera/client/local_socket.h"

enum { CONNECTION_CALL_MS = 60000, CONNECTION_CONNECT_MS = 8000, CONNECTION_URL = 512 };

struct connection {
    /* Where the calls go. */
    const char *socket;              /* of a host on this machine; NULL: they go over the network */
    char found_socket[LOCAL_SOCKET]; /* memory for a @socket that the user has not named */
    char base[CONNECTION_URL];      /* "https://host:9292", or "http://localhost" over the socket */
    char image_url[CONNECTION_URL]; /* the same for the Image API */
    const char *ca_file;

    /* The login. There is none over the socket. */
    json_t *cloud; /* who logs in, and where (clouds.h) */
    json_t *login; /* what the first token says: user, project, catalog; may be NULL */
    struct shared_token *token;
    bool knows_users; /* the cluster does: there is no external Keystone */

    /* The limits of each call. */
    uint64_t timeout_ms;     /* 0: CONNECTION_CALL_MS */
    bool (*look)(void *arg); /* called about once a second; true ends the call. May be NULL. */
    void *look_arg;
    struct http_client_session *session; /* see connection_keep_open; may be NULL */
    bool sends_password;                 /* as in struct site_link */
    const json_t *condition;             /* of a change (model/image_facts.h); may be NULL */

    /* What the host has said of itself in its last answer. */
    bool stale, removed;
    bool checks_conditions; /* every host does, by the last answer to a request that had one */
    bool told_age;          /* the user knows that the answers are old */
};

void connection_free(struct connection *conn);

/* Otherwise each call connects anew, which over the network costs two more round trips and a TLS
 * handshake. Over the local socket it does nothing. A request is sent again if the kept connection
 * ends or falls silent, so only those that are safe to repeat use it, and each change still has a
 * connection of its own. Copies of @conn share the kept one, so a copy for another thread must
 * clear `session`. A connection that the host has closed meanwhile is replaced without an error. */
void connection_keep_open(struct connection *conn);
/* Each call connects anew again. */
void connection_close(struct connection *conn);

/* --- calls ---------------------------------------------------------------------------------- */

/* Sends JSON (may be NULL) to @path, which begins with '/', and receives JSON (may be NULL; a new
 * reference). Returns the HTTP status, or a negative code. A change waits for an election, but a
 * GET does not. */
int connection_try(struct connection *conn, const char *method, const char *path,
                   const json_t *body, json_t **out);
/* The same, and it repeats the request as @retry says. */
int connection_try_with(struct connection *conn, enum retry_policy retry, const char *method,
                        const char *path, const json_t *body, json_t **out);
/* The same, and it waits for an election and while the hosts check their replicas. */
int connection_try_checked(struct connection *conn, const char *method, const char *path,
                           const json_t *body, json_t **out);
/* Sends or receives data at the URL of @request, once, apart from a renewal of the login
 * (client.h). Returns as http_client_call. Thread: any. */
int connection_transfer(const struct connection *conn, const struct http_client_request *request,
                        struct http_client_reply *reply, struct err *err);
/* The same for a URL at another @host of the cluster. The host in use may be dead, so the login is
 * renewed at @host. */
int connection_transfer_at(const struct connection *conn, const char *host,
                           const struct http_client_request *request,
                           struct http_client_reply *reply, struct err *err);
/* Notes what the host says of itself in @reply, and tells the observer once if its data is old. */
void connection_note_age(struct connection *conn, const struct http_client_reply *reply);
/* Percent-encoded for a path or query; the caller frees. */
char *connection_encode(const char *text);

/* Why nobody answered, after a call has returned the negative @status with @answer. */
const char *connection_trouble(const struct connection *conn, int status, const json_t *answer);
/* Tells the observer why the service has answered with the HTTP @status. Returns TSR_EUNAVAILABLE
 * for 503, TSR_EINTERNAL for its other failures, and TSR_EFORBIDDEN for any refusal. */
int connection_refused(int status, const json_t *answer);

/* --- the login ------------------------------------------------------------------------------ */

/* Gets a token for conn->cloud, unless it has one. Returns 0, or a code whose cause the observer
 * was told. */
int connection_log_in(struct connection *conn);

/* Describes the cluster as a site that several threads can call. Its logins read @conn, so leave
 * that alone while threads run. */
void connection_site(struct site *out, const struct connection *conn);

#endif
