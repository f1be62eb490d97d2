/* Writes replies and errors. Each function ends its request. See face.h. */
#include "api/error_page.h"
#include "api/face.h"
#include "api/stale.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/api/error_body.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/quote.h"
#include "tessera/model/reason.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* All replies of the identity service depend on the token, even those for unknown paths. */
static void set_vary(struct api_req *r)
{
    if (r->segments.count > 0 && strcmp(r->segments.segment[0], "identity") == 0) {
        http_set_header(r->http, "Vary", "X-Auth-Token");
    }
}

void api_json(struct api_req *r, int status, json_t *body)
{
    size_t size = 0;
    char_auto_t *text = body != NULL ? json_text(body, &size) : NULL;
    json_decref(body);
    if (text == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    api_json_text(r, status, text, size);
}

/* Whether this host has no majority because it no longer belongs to the cluster. */
static bool is_removed(const struct api_req *r)
{
    struct cluster_health health = {.removed = false};
    if (r->o->cluster != NULL) {
        cluster_health(r->o->cluster, &health);
    }
    return health.removed;
}

void api_set_stale(struct api_req *r)
{
    if (r->stale) {
        struct cluster_health health;
        char value[32];
        cluster_health(r->o->cluster, &health);
        (void)snprintf(value, sizeof(value), "%llu", (unsigned long long)(health.stale_ms / 1000));
        http_set_header(r->http, "X-Tessera-Stale", value);
        if (health.removed) {
            http_set_header(r->http, "X-Tessera-Removed", "true");
        }
    }
}

void api_json_text(struct api_req *r, int status, const char *text, size_t size)
{
    if (status < 300 && !api_stale_may_acknowledge(r)) {
        return;
    }
    api_set_stale(r);
    set_vary(r);
    http_reply(r->http, status, "application/json", text, size);
    api_replied(r);
}

void api_empty(struct api_req *r, int status)
{
    if (status < 300 && !api_stale_may_acknowledge(r)) {
        return;
    }
    set_vary(r);
    http_reply(r->http, status, NULL, NULL, 0);
    api_replied(r);
}

void api_text(struct api_req *r, int status, const char *content_type, const char *text)
{
    http_reply(r->http, status, content_type, text, strlen(text));
    api_replied(r);
}

static const char *status_title(int status)
{
    static const struct {
        int status;
        const char *title;
    } titles[] = {
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {409, "Conflict"},
        {410, "Gone"},
        {411, "Length Required"},
        {412, "Precondition Failed"},
        {413, "Request Entity Too Large"},
        {415, "Unsupported Media Type"},
        {416, "Requested Range Not Satisfiable"},
        {422, "Unprocessable Entity"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {501, "Not Implemented"},
        {502, "Bad Gateway"},
        {503, "Service Unavailable"},
    };
    for (size_t i = 0; i < array_len(titles); i++) {
        if (titles[i].status == status) {
            return titles[i].title;
        }
    }
    return "Error";
}

/* A cache turns a PUT of the Image API into calls for a stream, and passes their errors on. */
static bool is_for_image_api(const struct api_req *r)
{
    bool data = r->route != NULL && (r->route->flags & API_DATA) != 0;
    return r->segments.count > 0 && (data || strcmp(r->segments.segment[0], "v2") == 0) &&
           r->http != NULL;
}

/* Errors of the Image API have the form that Glance's would have. false: that is JSON. */
static bool reply_page(struct api_req *r, int status, const char *message)
{
    enum error_form form =
        is_for_image_api(r)
            ? error_page_form_of(http_header(r->http, "Accept"), http_header(r->http, "User-Agent"))
            : ERROR_JSON;
    buf_auto_t page = {0};
    if (form == ERROR_JSON) {
        return false;
    }
    const char *type = error_page(form, status, status_title(status), message, &page);
    bool whole = !page.failed;
    if (whole) {
        http_set_header(r->http, "Vary", "Accept");
        http_reply(r->http, status, type, page.data, page.size);
        api_replied(r);
    }
    return whole;
}

/* @reason and @id are for programs, and may be NULL. */
static void reply_error(struct api_req *r, int status, const char *reason, const char *id,
                        const char *message)
{
    api_note_caller(r, &r->caller);
    http_note_cause(r->http, message);
    if (api_stale_doubts_refusal(r, status)) {
        status = 503;
        reason = id = NULL;
        message = "This host lacks recent changes, so it cannot judge this request. Ask again, or "
                  "ask another host.";
    }
    if (r->route != NULL && (r->route->flags & API_DATA) != 0 && status == 503 &&
        api_client_repeats(r)) {
        status = 502; /* only clients that can send the data again get 503 */
    }
    if (status == 401) {
        char url[512], header[1200];
        api_public_url(r, url, sizeof(url));
        (void)snprintf(header, sizeof(header), "Keystone uri=\"%s%s\"",
                       r->o->keystone != NULL ? r->o->keystone_uri : url,
                       r->o->keystone != NULL ? "" : "/identity/v3");
        http_set_header(r->http, "WWW-Authenticate", header);
    }
    if (status == 503 || status == 429) {
        http_set_header(r->http, "Retry-After", "1");
    }
    if (reply_page(r, status, message)) {
        return;
    }
    json_t *body = json_pack("{s:{s:i,s:s,s:s,s:s*,s:s*}}", "error", "code", status, "title",
                             status_title(status), "message", message, "reason", reason, "id", id);
    if (body == NULL) {
        /* The message is not valid UTF-8, or there is no memory. The status alone still tells the
         * truth. */
        http_reply(r->http, status, "application/json", "{\"error\": {}}", 13);
        api_replied(r);
        return;
    }
    if (is_for_image_api(r) || str_starts(http_path(r->http), "/v2/")) {
        error_body_repeat_message(r->http, body);
    }
    api_json(r, status, body);
}

void api_error_status(struct api_req *r, int status, const char *message)
{
    reply_error(r, status, NULL, NULL, message);
}

void api_error(struct api_req *r, int code, const struct err *err)
{
    const char *message = err != NULL && err->msg[0] != '\0' ? err->msg : err_text(code);
    int status = err_http_status(code);
    enum reason reason = reason_of(code, err);
    if (code == TSR_ENOQUORUM && is_removed(r)) {
        reason = REASON_NONE; /* no leader will come */
        message = "This host was removed from the cluster: use another one. To use this one again, "
                  "run `tessera host reset` on it and join it again.";
    }
    char blamed[ERR_BLAME_SIZE];
    const char *cause =
        err != NULL && err->setting != NULL ? err_with_setting(err, blamed) : message;
    http_note_cause(r->http, cause); /* the operator learns more than the client */
    if (r->local || caller_is_admin(&r->caller)) {
        message = cause;
    }
    if (status == 401) {
        message = "The request you have made requires authentication.";
    }
    if (status >= 500 && status != 503) {
        char path[512], detail[2 * ERR_MSG_SIZE]; /* they may contain a client's text */
        bool secret = r->route != NULL && (r->route->flags & (API_TICKET | API_LINK)) != 0;
        log_error("api", "request failed request=%s method=%s path=\"%s\" code=%s detail=\"%s\"",
                  http_request_id(r->http), http_method_text(r->http),
                  quote_log(secret ? r->route->pattern : http_path(r->http), path, sizeof(path)),
                  err_name(code), quote_log(message, detail, sizeof(detail)));
        message = err_text(code); /* internal text never reaches a client */
    }
    bool names = reason != REASON_NONE && err != NULL && err->id[0] != '\0';
    reply_error(r, status, reason_name(reason), names ? err->id : NULL, message);
}

void api_error_setting(struct api_req *r, int code, const char *setting, const char *message)
{
    struct err err = {0};
    api_error(r, err_blame(&err, setting, err_set(&err, code, "%s", message)), &err);
}

void api_errorf(struct api_req *r, int code, const char *fmt, ...)
{
    struct err err = {.code = code};
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(err.msg, sizeof(err.msg), fmt, args);
    va_end(args);
    (void)redact_text(err.msg);
    api_error(r, code, &err);
}

struct meta_view *api_view(struct api_req *r)
{
    struct meta_view *view = NULL;
    int rv = meta_view_open(r->o->meta, &view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return NULL;
    }
    return view;
}
