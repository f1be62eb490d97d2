#include "tessera/client/connection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/format.h"
#include "tessera/client/login.h"
#include "tessera/client/observer.h"
#include "tessera/model/reason.h"

void connection_free(struct connection *conn)
{
    free(conn->token);
    json_decref(conn->login);
    json_decref(conn->cloud);
}

/* --- calls ---------------------------------------------------------------------------------- */

static void describe(const struct connection *conn, struct site *out)
{
    *out = (struct site){.name = "Tessera",
                         .socket = conn->socket,
                         .ca_file = conn->ca_file,
                         .cloud = conn->cloud,
                         .fixed_token = conn->token};
}

/* A request that only says when a call ends. */
static struct http_client_request limits(const struct connection *conn)
{
    return (struct http_client_request){.connect_timeout_ms = CONNECTION_CONNECT_MS,
                                        .timeout_ms = conn->timeout_ms != 0 ? conn->timeout_ms
                                                                            : CONNECTION_CALL_MS,
                                        .stop = conn->look,
                                        .arg = conn->look_arg};
}

int connection_refused(int status, const json_t *answer)
{
    const char *message = json_str(json_obj(answer, "error"), "message");
    if (message == NULL) {
        message = status == 204 ? "the image has no data yet" : "the service refused";
    } else if (reason_of_reply(status, answer) == REASON_UNKNOWN_REQUEST) {
        message = "the host does not know this request, because it runs an older version of "
                  "tesserad than this command: upgrade the host, and restart tesserad there";
    }
    observer_problem("%s (HTTP %d)", message, status);
    if (status == 503) {
        return TSR_EUNAVAILABLE;
    }
    return status >= 500 ? TSR_EINTERNAL : TSR_EFORBIDDEN;
}

int connection_transfer(const struct connection *conn, const struct http_client_request *request,
                        struct http_client_reply *reply, struct err *err)
{
    struct site site;
    struct site_link link = {.site = &site, .session = request->session, .retry = RETRY_NEVER};
    struct http_client_request r = *request;
    describe(conn, &site);
    if (r.connect_timeout_ms == 0) {
        r.connect_timeout_ms = CONNECTION_CONNECT_MS;
    }
    int status = site_transfer(&link, NULL, &r, reply, err);
    return status < 0 ? status : 0;
}

char *connection_encode(const char *text)
{
    struct buf encoded = {0};
    return tsr_need(percent_encode(&encoded, text, false) == 0 ? encoded.data : NULL);
}

/* A host that leads no more, or has just lost its leader, is in touch again within seconds. */
enum { OLD_S = 10 };

void connection_note_age(struct connection *conn, const struct http_client_reply *reply)
{
    char text[32], removed[8];
    int64_t seconds = 0;
    bool is_removed = http_client_header(reply, "X-Tessera-Removed", removed, sizeof(removed));
    conn->stale = http_client_header(reply, "X-Tessera-Stale", text, sizeof(text));
    conn->removed = is_removed;
    if (conn->told_age || reply->status >= 300 ||
        !http_client_header(reply, "X-Tessera-Stale", text, sizeof(text)) ||
        str_to_i64(text, 0, INT64_MAX, &seconds) != 0 || (seconds < OLD_S && !is_removed)) {
        return;
    }
    conn->told_age = true;
    format_duration((uint64_t)seconds, text);
    observer_problem("%s. Its data is %s old",
                     is_removed ? "this host was removed from the cluster: use another one, or run "
                                  "`tessera host reset` on it and join it again"
                                : "this host has no quorum",
                     text);
}

int connection_try_with(struct connection *conn, enum retry_policy retry, const char *method,
                        const char *path, const json_t *body, json_t **out)
{
    struct site site;
    struct site_link link = {.site = &site, .session = conn->session, .retry = retry};
    struct http_client_request request = limits(conn);
    struct http_client_reply reply = {0};
    struct err err = {0};
    describe(conn, &site);
    site_add_server(&site, conn->base);
    request.method = method;
    int status = site_send_json(&link, path, &request, body, &reply, &err);
    if (status < 0) {
        if (out != NULL) {
            *out = json_pack("{s:{s:s}}", "error", "message", err.msg);
        }
        return status;
    }
    if (out != NULL) {
        *out = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    }
    connection_note_age(conn, &reply);
    http_client_reply_free(&reply);
    return status;
}

int connection_try(struct connection *conn, const char *method, const char *path,
                   const json_t *body, json_t **out)
{
    enum retry_policy retry = strcmp(method, "GET") == 0 ? RETRY_NEVER : RETRY_ELECTION;
    return connection_try_with(conn, retry, method, path, body, out);
}

#define LOG_IN "log in: source an RC file, or name a cloud of clouds.yaml with --os-cloud"
#define NOT_RUNNING "tesserad is not running here, or it uses another data_dir or admin_socket"

/* Explains why the local socket does not answer. Without a login or a named socket, the command
 * falls back to the default socket, so the user may not have meant this machine at all. */
static const char *socket_trouble(const struct connection *conn)
{
    if (local_socket_is_forbidden(conn->socket)) {
        return "only root and the members of the socket's group may do this. Use sudo, or " LOG_IN;
    }
    if (conn->socket != conn->found_socket) {
        return NOT_RUNNING;
    }
    return local_socket_has_host() ? NOT_RUNNING ". To use a cluster elsewhere, " LOG_IN
                                   : "this machine is no Tessera host. To use a cluster, " LOG_IN;
}

const char *connection_trouble(const struct connection *conn, int status, const json_t *answer)
{
    const char *message = json_str(json_obj(answer, "error"), "message");
    if (conn->socket != NULL && status == TSR_ECONNECT) {
        message = socket_trouble(conn);
    } else if (conn->socket != NULL && (status == TSR_EEOF || status == TSR_EIO)) {
        message = "tesserad ended before it had answered, and its log says why. Run the same "
                  "command again when it is up";
    }
    return message != NULL && message[0] != '\0' ? message : err_text(status);
}

/* The hosts check their replicas before one of them may stop or leave. The request has waited for a
 * few seconds and changed nothing, and the check goes on. */
static bool awaits_check(int status, const json_t *answer, unsigned round)
{
    bool awaits = reason_of_reply(status, answer) == REASON_CHECKING;
    if (awaits && round % 10 == 0) {
        observer_tell(NOTICE_REMARK, "the other hosts are still checking their replicas");
    }
    return awaits;
}

int connection_try_checked(struct connection *conn, const char *method, const char *path,
                           const json_t *body, json_t **out)
{
    int status = connection_try_with(conn, RETRY_ELECTION, method, path, body, out);
    for (unsigned round = 0; awaits_check(status, *out, round); round++) {
        json_decref(*out);
        *out = NULL;
        status = connection_try_with(conn, RETRY_ELECTION, method, path, body, out);
    }
    return status;
}

/* --- the login ------------------------------------------------------------------------------ */

/* Logs in without a word. Returns the HTTP status, 201 if the login counts, or a negative code.
 * *why_out: what the service or the client said about a failure. */
static int try_login(struct connection *conn, const char *auth_url, json_t **why_out)
{
    struct err err = {0};
    struct http_client_request how = limits(conn);
    login_transport(conn->cloud, &how);
    if (conn->ca_file != NULL) {
        how.ca_file = conn->ca_file;
    }
    struct login l = {.cloud = conn->cloud,
                      .token = conn->token,
                      .about = conn->login,
                      .auth_url = auth_url,
                      .how = &how};
    int rv = login_get_token(&l, &err);
    if (rv != 0) {
        *why_out = json_pack("{s:{s:s}}", "error", "message", err.msg);
        if (l.status == 0) {
            return rv;
        }
        return l.status == 201 ? 500 : l.status;
    }
    conn->token = l.token;
    conn->login = l.about;
    return 201;
}

int connection_log_in(struct connection *conn, const char *auth_url)
{
    json_auto_t *why = NULL;
    int status = try_login(conn, auth_url, &why), rv = 0;
    const char *message = json_str_or(json_obj(why, "error"), "message", "");
    const char *advice = login_advice(status, message);
    if (status < 0) {
        char full[LOGIN_URL], url[LOGIN_URL];
        (void)login_full_url(auth_url, full, sizeof(full));
        observer_problem("%s: %s. %s", redact_url(full, url, sizeof(url)), message, advice);
        rv = TSR_EUNAVAILABLE;
    } else if (status != 201) {
        rv = connection_refused(status,
                                status == 404 ? NULL : why); /* it is not a matter of versions */
        if (advice != NULL) {
            observer_problem("%s", advice);
        }
    }
    return rv;
}

/* Where an ended login is renewed: at the host that is in use if it serves identity. */
static const char *renewal_url(const struct connection *conn, char *memory, size_t size)
{
    (void)snprintf(memory, size, "%s/identity/v3", conn->base);
    return conn->knows_users ? memory : json_str_or(conn->cloud, "auth_url", "");
}

int connection_log_in_again(struct connection *conn)
{
    char url[sizeof(conn->base) + 16];
    if (conn->token == NULL || conn->cloud == NULL) {
        return TSR_EFORBIDDEN;
    }
    return connection_log_in(conn, renewal_url(conn, url, sizeof(url)));
}

int connection_try_renewal(struct connection *conn, json_t **why_out)
{
    char url[sizeof(conn->base) + 16];
    *why_out = NULL;
    if (conn->token == NULL || conn->cloud == NULL ||
        settings_method(conn->cloud) == CLOUDS_FIXED_TOKEN) {
        return 401;
    }
    return try_login(conn, renewal_url(conn, url, sizeof(url)), why_out);
}

static int renew_for_site(void *arg, char out[SITE_TOKEN], struct err *err)
{
    struct connection *conn = arg;
    if (connection_log_in_again(conn) != 0 || !str_copy(out, SITE_TOKEN, conn->token)) {
        return err_set(err, TSR_EUNAUTHORIZED, "Tessera: the login failed");
    }
    return 0;
}

int connection_site(struct site *out, struct connection *conn, struct err *err)
{
    describe(conn, out);
    site_add_server(out, conn->base);
    if (conn->token != NULL) {
        out->fixed_token = NULL;
        out->login = renew_for_site;
        out->arg = conn;
    }
    return site_open(out, err);
}
