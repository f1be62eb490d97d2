/* The port that Nova uses. Downloads go to the cache, uploads to upload.c, and all other requests
 * to an image host. Nova has no read timeout and repeats only after 503, so requests wait, and fail
 * with no other status.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/role.h"
#include "daemon/cache/upload.h"
#include "tessera/api/error_body.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/inherited.h"

enum { CONNECTIONS_MAX = 1024 };

void role_reply_json(struct http_req *req, int status, json_t *body)
{
    size_t size = 0;
    error_body_repeat_message(req, body);
    char_auto_t *text = tsr_need(json_text(body, &size));
    http_reply(req, status, "application/json", text, size);
    json_decref(body);
}

void role_reply_error(struct http_req *req, int code, const char *message)
{
    int status = err_http_status(code);
    http_note_cause(req, message);
    if (status == 503) {
        http_set_header(req, "Retry-After", "1");
    }
    role_reply_json(req, status,
                    json_pack("{s:{s:i,s:s,s:o?}}", "error", "code", status, "title",
                              err_text(code), "message", json_string(message)));
}

/* The authority also signs for other caches, which must never see this machine's tokens. */
bool role_accepts(void *role, const struct conn *conn)
{
    const struct cache_role *r = role;
    const char *name = conn_peer_name(conn);
    uint64_t id = 0;
    return name == NULL || !peer_cert_parse_any(name, r->cluster_id, &id) || !peer_is_cache(id);
}

static void on_replied(void *role, const struct http_req *req, int status, const char *body,
                       size_t size)
{
    struct cache_role *r = role;
    enum http_method method = http_method(req);
    records_note(&r->records, req, status, body, size);
    if (status < 300 && method != HTTP_METHOD_GET && method != HTTP_METHOD_HEAD &&
        str_starts(http_path(req), "/v2/images/")) {
        role_report_soon(r); /* the change may have ended somebody's right to a cached image */
    }
}

/* A boot makes several requests. Only the first one of an outage waits for its stale reply. */
static bool on_failed(void *role, struct http_req *req, const struct http_proxy_failure *failure)
{
    struct cache_role *r = role;
    bool offline = failure->silent_ms > (failure->last ? 0 : (uint64_t)r->cfg->cache_wait_ms);
    role_report_soon(r); /* the hosts may have new addresses or certificates */
    if (offline && !r->reporter.removed &&
        (cache_download_offline(r->cache, req) || records_answer(&r->records, r->cache, req))) {
        return true;
    }
    if (failure->last) {
        const char *why =
            failure->status == TSR_EUNKNOWN
                ? "The image host did not answer, and may or may not have executed the request."
            : failure->status == TSR_EUNAUTHORIZED
                ? "This cache does not trust the certificates of the image hosts."
                : "No image host answers this cache.";
        log_warn("cache", "request=%s: %s", http_request_id(req), why);
        role_reply_error(req, TSR_EUNAVAILABLE, why);
    }
    return failure->last;
}

void role_pass(void *role, struct http_req *req)
{
    struct cache_role *r = role;
    uint64_t wait_ms = str_starts(http_path(req), "/health") ? 0 : (uint64_t)r->cfg->cache_wait_ms;
    http_proxy_pass(r->proxy, req, wait_ms, (uint64_t)r->cfg->cache_body_wait_ms);
}

/* Also after an outage, or all hypervisors that have waited would bypass their caches at once. */
static bool take_download(void *role, struct http_req *req)
{
    struct cache_role *r = role;
    return !r->reporter.removed && cache_download(r->cache, req);
}

/* The path tells the image where the cache answers. Otherwise the proxy takes it from the reply. */
static void note_kind(struct http_req *req)
{
    const char *path = http_path(req), *last = strrchr(path, '/');
    struct http_notes *notes = http_notes(req);
    bool file = last != NULL && strcmp(last, "/file") == 0;
    bool compressed = last != NULL && strcmp(last, "/compressed") == 0;
    notes->probe = str_starts(path, "/health");
    notes->transfer = file || (last != NULL && strcmp(last, "/stage") == 0) ||
                      str_starts(path, "/v1/links/") || str_starts(path, "/v1/downloads/");
    if ((file || compressed) && http_method(req) == HTTP_METHOD_GET && last - path > UUID_TEXT) {
        char id[UUID_TEXT + 1];
        (void)str_copy(id, sizeof(id), last - UUID_TEXT);
        http_note_image(req, id);
    }
}

static void handle(void *role, struct http_req *req)
{
    note_kind(req);
    if (!take_download(role, req) && !upload_take(role, req)) {
        role_pass(role, req);
    }
}

/* Sockets of the service manager replace api_listen. */
static int listen_all(struct cache_role *r, struct err *err)
{
    const struct config *cfg = r->cfg;
    int inherited = inherited_sockets(), rv = 0;
    for (int i = 0; rv == 0 && i < inherited; i++) {
        char address[32];
        (void)snprintf(address, sizeof(address), INHERITED_ADDRESS "%d",
                       INHERITED_SOCKET_FIRST + i);
        rv = http_server_listen(r->front, address, r->api_tls, NULL, err);
    }
    for (size_t i = 0; rv == 0 && inherited == 0 && i < cfg->api_listen.count; i++) {
        rv = http_server_listen(r->front, cfg->api_listen.items[i], r->api_tls, NULL, err);
    }
    for (size_t i = 0; rv == 0 && i < cfg->api_listen_plain.count; i++) {
        rv = http_server_listen(r->front, cfg->api_listen_plain.items[i], NULL, NULL, err);
    }
    return rv;
}

int role_front_open(struct cache_role *r, struct err *err)
{
    struct http_proxy_options proxy = {.loop = r->loop,
                                       .server = role_api_address,
                                       .health_path = "/health/write",
                                       .accepts = role_accepts,
                                       .replied = on_replied,
                                       .failed = on_failed,
                                       .recovered = take_download,
                                       .arg = r};
    struct http_options http = {
        .head_timeout_ms = (uint64_t)r->cfg->head_timeout_ms,
        .idle_timeout_ms = (uint64_t)r->cfg->keep_alive_ms,
        .body_timeout_ms = (uint64_t)r->cfg->upload_idle_ms,
        .connections_max =
            r->d->connections_max < CONNECTIONS_MAX ? r->d->connections_max : CONNECTIONS_MAX,
    };
    int rv = http_proxy_new(&proxy, &r->proxy);
    if (rv != 0) {
        return rv;
    }
    http_proxy_set_tls(r->proxy, r->proxy_tls);
    rv = http_server_new(r->loop, &http, handle, r, &r->front);
    return rv == 0 ? listen_all(r, err) : rv;
}
