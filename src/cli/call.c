/* Calls to the host that connect.c has chosen, and what the user reads when they fail. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/login/connect.h"
#include "cli/terminal/meter.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/model/reason.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"

int cli_fail(int status, const json_t *answer)
{
    const char *message = json_str(json_obj(answer, "error"), "message");
    if (message == NULL) {
        message = status == 204 ? "the image has no data yet" : "the service refused";
    } else if (reason_of_reply(status, answer) == REASON_UNKNOWN_REQUEST) {
        message = "the host does not know this request, because it runs an older version of "
                  "tesserad than this command: upgrade the host, and restart tesserad there";
    }
    (void)fprintf(stderr, "tessera: %s (HTTP %d)\n", message, status);
    if (status == 503) {
        return CLI_UNAVAILABLE;
    }
    return status >= 500 ? CLI_FAILED : CLI_REFUSED;
}

int cli_transfer(const struct cli *cli, const struct http_client_request *request,
                 struct http_client_reply *reply, struct err *err)
{
    struct site site;
    struct site_link link = {.site = &site, .session = request->session, .retry = RETRY_NEVER};
    struct http_client_request r = *request;
    connect_describe(cli, &site);
    if (r.connect_timeout_ms == 0) {
        r.connect_timeout_ms = CLI_CONNECT_MS;
    }
    int status = site_transfer(&link, NULL, &r, reply, err);
    return status < 0 ? status : 0;
}

char *cli_encode(const char *text)
{
    static const char hex[] = "0123456789ABCDEF";
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~";
    char *encoded = tsr_need(malloc(3 * strlen(text) + 1)), *out = encoded;
    for (const unsigned char *p = (const unsigned char *)text; *p != 0; p++) {
        if (strchr(plain, *p) != NULL) {
            *out++ = (char)*p;
        } else {
            *out++ = '%';
            *out++ = hex[*p >> 4];
            *out++ = hex[*p & 15];
        }
    }
    *out = 0;
    return encoded;
}

/* A host that leads no more, or has just lost its leader, is in touch again within seconds. */
enum { OLD_S = 10 };

void cli_tell_age(struct cli *cli, const struct http_client_reply *reply)
{
    char text[32], removed[8];
    int64_t seconds = 0;
    bool is_removed = http_client_header(reply, "X-Tessera-Removed", removed, sizeof(removed));
    cli->stale = http_client_header(reply, "X-Tessera-Stale", text, sizeof(text));
    cli->removed = is_removed;
    if (cli->told_age || reply->status >= 300 ||
        !http_client_header(reply, "X-Tessera-Stale", text, sizeof(text)) ||
        str_to_i64(text, 0, INT64_MAX, &seconds) != 0 || (seconds < OLD_S && !is_removed)) {
        return;
    }
    cli->told_age = true;
    format_duration((uint64_t)seconds, text);
    (void)fprintf(stderr, "tessera: %s. Its data is %s old\n",
                  is_removed ? "this host was removed from the cluster: use another one, or run "
                               "`tessera host reset` on it and join it again"
                             : "this host has no quorum",
                  text);
}

int cli_try_with(struct cli *cli, enum retry_policy retry, const char *method, const char *path,
                 const json_t *body, json_t **out)
{
    struct site site;
    struct site_link link = {.site = &site, .session = cli->session, .retry = retry};
    struct http_client_request request = connect_limits(cli);
    struct http_client_reply reply = {0};
    struct err err = {0};
    connect_describe(cli, &site);
    site_add_server(&site, cli->base);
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
    cli_tell_age(cli, &reply);
    http_client_reply_free(&reply);
    return status;
}

int cli_try(struct cli *cli, const char *method, const char *path, const json_t *body, json_t **out)
{
    enum retry_policy retry = strcmp(method, "GET") == 0 ? RETRY_NEVER : RETRY_ELECTION;
    return cli_try_with(cli, retry, method, path, body, out);
}

#define LOG_IN "log in: source an RC file, or name a cloud of clouds.yaml with --os-cloud"
#define NOT_RUNNING "tesserad is not running here, or it uses another data_dir or admin_socket"

/* Why nobody answers on the local socket. A user who has named no socket gets the usual one for
 * lack of a login, and may not have meant this machine at all. */
static const char *socket_trouble(const struct cli *cli)
{
    if (local_socket_is_forbidden(cli->socket)) {
        return "only root and the members of the socket's group may do this. Use sudo, or " LOG_IN;
    }
    if (cli->socket != cli->found_socket) {
        return NOT_RUNNING;
    }
    return local_socket_has_host() ? NOT_RUNNING ". To use a cluster elsewhere, " LOG_IN
                                   : "this machine is no Tessera host. To use a cluster, " LOG_IN;
}

const char *cli_trouble(const struct cli *cli, int status, const json_t *answer)
{
    const char *message = json_str(json_obj(answer, "error"), "message");
    if (cli->socket != NULL && status == TSR_ECONNECT) {
        message = socket_trouble(cli);
    } else if (cli->socket != NULL && (status == TSR_EEOF || status == TSR_EIO)) {
        message = "tesserad ended before it had answered, and its log says why. Run the same "
                  "command again when it is up";
    }
    return message != NULL && message[0] != '\0' ? message : err_text(status);
}

/* The hosts check their replicas before one of them may stop or leave. The request has waited for a
 * few seconds and changed nothing, and the check goes on. */
static bool awaits_check(const struct cli *cli, int status, const json_t *answer, unsigned round)
{
    bool awaits = reason_of_reply(status, answer) == REASON_CHECKING;
    if (awaits && !cli->quiet && round % 10 == 0) {
        (void)fprintf(stderr, "tessera: the other hosts are still checking their replicas\n");
    }
    return awaits;
}

int cli_try_checked(struct cli *cli, const char *method, const char *path, const json_t *body,
                    json_t **out)
{
    int status = cli_try_with(cli, RETRY_ELECTION, method, path, body, out);
    for (unsigned round = 0; awaits_check(cli, status, *out, round); round++) {
        json_decref(*out);
        *out = NULL;
        status = cli_try_with(cli, RETRY_ELECTION, method, path, body, out);
    }
    return status;
}

int cli_call(struct cli *cli, const char *method, const char *path, const json_t *body,
             json_t **out)
{
    json_t *answer = NULL;
    int status = cli_try_checked(cli, method, path, body, &answer);
    int rv = CLI_OK;
    if (status < 0) {
        char url[sizeof(cli->base)];
        (void)fprintf(stderr, "tessera: %s: %s\n",
                      cli->socket != NULL ? cli->socket : redact_url(cli->base, url, sizeof(url)),
                      cli_trouble(cli, status, answer));
        rv = CLI_UNAVAILABLE;
    } else if (status >= 300) {
        rv = cli_fail(status, answer);
    } else if (out != NULL) {
        *out = answer;
        return CLI_OK;
    }
    json_decref(answer);
    return rv;
}
