#include "tessera/client/connection.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/format.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/login.h"
#include "tessera/client/observer.h"
#include "tessera/model/image_facts.h"
#include "tessera/model/reason.h"

void connection_keep_open(struct connection *conn)
{
    if (conn->session == NULL && conn->socket == NULL) {
        conn->session = tsr_need(http_client_session_new());
        http_client_session_replace_silent(conn->session);
    }
}

void connection_close(struct connection *conn)
{
    http_client_session_free(conn->session);
    conn->session = NULL;
}

void connection_free(struct connection *conn)
{
    connection_close(conn);
    shared_token_free(conn->token);
    json_decref(conn->cloud);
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

/* --- the login ------------------------------------------------------------------------------ */

static int log_in_with(const struct connection *conn, struct http_client_request how,
                       struct login *l, struct err *err)
{
    login_transport(conn->cloud, &how);
    if (conn->ca_file != NULL) {
        how.ca_file = conn->ca_file;
    }
    l->how = &how;
    int rv = login_get_token(l, err);
    l->how = NULL;
    return rv;
}

/* Only this login may use the kept connection, because any thread may renew one. */
static int log_in_first(const void *arg, struct login *l, struct err *err)
{
    const struct connection *conn = arg;
    struct http_client_request how = limits(conn);
    how.session = conn->session;
    return log_in_with(conn, how, l, err);
}

/* The host of the first login may have died since. So the host in use is asked, if it serves
 * identity. The call that needs the token may have a timeout that is too short for a login. */
static int log_in_again(const void *arg, struct login *l, struct err *err)
{
    const struct connection *conn = arg;
    char url[CONNECTION_URL + 16];
    struct http_client_request how = limits(conn);
    how.timeout_ms = CONNECTION_CALL_MS;
    const char *last = strrchr(conn->base, '/');
    bool at_identity = last != NULL && strcmp(last, "/identity") == 0;
    (void)snprintf(url, sizeof(url), "%s%s", conn->base, at_identity ? "" : "/identity");
    l->auth_url = conn->knows_users ? url : NULL;
    int rv = log_in_with(conn, how, l, err);
    l->auth_url = NULL;
    bool is_hidden = l->status == 404 || l->status == 405; /* by a proxy that --url names */
    return conn->knows_users && is_hidden ? log_in_with(conn, how, l, err) : rv;
}

static int tell_failed_login(const struct connection *conn, int status, const char *message)
{
    const char *advice = login_advice(status, message);
    if (status < 0) {
        char full[LOGIN_URL], url[LOGIN_URL];
        (void)login_full_url(json_str_or(conn->cloud, "auth_url", ""), full, sizeof(full));
        observer_problem("%s: %s. %s", redact_url(full, url, sizeof(url)), message, advice);
        return TSR_EUNAVAILABLE;
    }
    json_auto_t *why = json_pack("{s:{s:s}}", "error", "message", message);
    int rv = connection_refused(status, status == 404 ? NULL : why); /* no matter of versions */
    if (advice != NULL) {
        observer_problem("%s", advice);
    }
    return rv;
}

int connection_log_in(struct connection *conn)
{
    struct err err = {0};
    int status = 0;
    if (conn->token == NULL) {
        conn->token = shared_token_new(conn->cloud);
    }
    int rv = shared_token_begin(conn->token, (struct login_way){log_in_first, conn}, &status, &err);
    if (rv != 0) {
        status = status == 201 ? 500 : status; /* its answer had no token */
        return tell_failed_login(conn, status != 0 ? status : rv, err.msg);
    }
    conn->login = shared_token_about(conn->token);
    return 0;
}

/* --- calls ---------------------------------------------------------------------------------- */

void connection_site(struct site *out, const struct connection *conn)
{
    *out = (struct site){.name = "Tessera",
                         .socket = conn->socket,
                         .ca_file = conn->ca_file,
                         .cloud = conn->cloud,
                         .token = conn->token,
                         .login = {log_in_again, conn}};
    site_add_server(out, conn->base);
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
    observer_problem("%s%s", message, site_status_note(status, answer).text);
    if (status == 503) {
        return TSR_EUNAVAILABLE;
    }
    return status >= 500 ? TSR_EINTERNAL : TSR_EFORBIDDEN;
}

int connection_transfer_at(const struct connection *conn, const char *host,
                           const struct http_client_request *request,
                           struct http_client_reply *reply, struct err *err)
{
    /* conn->look belongs to the thread that makes the other calls. */
    struct connection at = {.socket = conn->socket,
                            .ca_file = conn->ca_file,
                            .cloud = conn->cloud,
                            .token = conn->token,
                            .knows_users = conn->knows_users,
                            .look = interrupt_stops};
    struct site site;
    struct site_link link = {.site = &site, .session = request->session, .retry = RETRY_NEVER};
    struct http_client_request r = *request;
    (void)str_copy(at.base, sizeof(at.base), host);
    connection_site(&site, &at);
    if (r.connect_timeout_ms == 0) {
        r.connect_timeout_ms = CONNECTION_CONNECT_MS;
    }
    int status = site_transfer(&link, NULL, &r, reply, err);
    return status < 0 ? status : 0;
}

int connection_transfer(const struct connection *conn, const struct http_client_request *request,
                        struct http_client_reply *reply, struct err *err)
{
    return connection_transfer_at(conn, conn->base, request, reply, err);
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

/* libcurl and proxies resolve the segments "." and "..", so the request would be about something
 * else. Returns the length of the first such segment, or 0. */
static size_t dot_segment(const char *path)
{
    while (*path == '/') {
        size_t size = strcspn(++path, "/?");
        if (size > 0 && size <= 2 && strspn(path, ".") == size) {
            return size;
        }
        path += size;
    }
    return 0;
}

/* Answers as a host does for an unknown ID, so that a lookup can go on with a search by name. */
static int refuse_dots(size_t dots, json_t **out)
{
    if (out != NULL) {
        *out = json_pack("{s:{s:s,s:s++}}", "error", "reason", SITE_MADE_UP, "message", "\"",
                         dots == 1 ? "." : "..", "\" cannot be used as a name or an ID here");
    }
    return 404;
}

/* Whether a request may use the kept connection, where it can arrive twice without our knowledge.
 * That also rules out most PUTs and DELETEs: the second one could undo what somebody did in
 * between, or be refused because of the first. */
static bool is_safe_to_repeat(const char *method, const char *path)
{
    static const struct {
        const char *method, *path;
    } others[] = {
        {"POST", "/v1/uploads/check"},
        {"POST", "/v1/images/*/verify"},
        {"DELETE", "/v1/jobs/verify-*"}, /* a verification ends its own entry in the list */
    };
    for (size_t n = 0; n < array_len(others); n++) {
        if (strcmp(method, others[n].method) == 0 &&
            fnmatch(others[n].path, path, FNM_PATHNAME) == 0) {
            return true;
        }
    }
    return strcmp(method, "GET") == 0;
}

/* NULL: the call has no condition. The caller frees the result. */
static char *condition_header(const struct connection *conn)
{
    if (conn->condition == NULL) {
        return NULL;
    }
    struct buf line = {0};
    char_auto_t *text = tsr_need(json_dumps(conn->condition, JSON_COMPACT | JSON_ENSURE_ASCII));
    return tsr_need(buf_printf(&line, "%s: %s", IMAGE_EXPECT_HEADER, text) == 0 ? line.data : NULL);
}

int connection_try_with(struct connection *conn, enum retry_policy retry, const char *method,
                        const char *path, const json_t *body, json_t **out)
{
    struct site site;
    struct site_link link = {.site = &site,
                             .session = is_safe_to_repeat(method, path) ? conn->session : NULL,
                             .sends_password = conn->sends_password,
                             .retry = retry,
                             .leaves_failing_host = true};
    struct http_client_request request = limits(conn);
    struct http_client_reply reply = {0};
    struct err err = {0};
    size_t dots = dot_segment(path);
    if (dots > 0) {
        return refuse_dots(dots, out);
    }
    connection_site(&site, conn);
    request.method = method;
    char_auto_t *condition = condition_header(conn);
    const char *const headers[] = {condition};
    request.headers = headers;
    request.header_count = condition != NULL;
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
    if (condition != NULL) {
        char value[8];
        conn->checks_conditions =
            http_client_header(&reply, IMAGE_EXPECT_CHECKED_HEADER, value, sizeof(value));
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
