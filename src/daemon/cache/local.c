/* The local socket of a cache: joining, its status, and its metrics. Whoever uses it has no rights
 * in the cluster, so nothing is passed on. */
#include <stdio.h>
#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/base/buf.h"
#include "tessera/base/metric.h"
#include "tessera/base/scoped.h"
#include "tessera/base/version.h"

/* In the form of a host's warnings, so that monitoring treats both alike. */
static json_t *warnings_of(const struct cache_role *r)
{
    json_auto_t *troubles = role_troubles(r, false);
    json_t *warnings = json_array(), *trouble;
    size_t i;
    json_array_foreach(troubles, i, trouble)
    {
        (void)json_array_append_new(
            warnings, json_pack("{s:s,s:s,s:s}", "code", json_str(trouble, "code"), "severity",
                                "warning", "text", json_str_or(trouble, "message", "")));
    }
    return warnings;
}

/* The image hosts as the last report has described them. */
static json_t *hosts_of(const struct cache_role *r)
{
    json_t *hosts = json_deep_copy(json_arr(r->identity, "hosts")), *host;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        (void)json_set_str(host, "state", json_bool(host, "up", false) ? "up" : "down");
        (void)json_object_del(host, "up");
        (void)json_object_del(host, "can");
        (void)json_object_del(host, "api_cert");
    }
    return hosts;
}

static json_t *status_of(const struct cache_role *r)
{
    json_t *status = json_object(), *warnings = warnings_of(r);
    struct cache_usage usage;
    cache_usage(r->cache, &usage);
    (void)json_set_str(status, "role", "cache");
    (void)json_set_str(status, "cluster_id", r->cluster_id);
    (void)json_set_str(status, "answered_by", json_str(r->identity, "name"));
    (void)json_set_int(status, "cache_id", json_int(r->identity, "cache_id", 0));
    (void)json_set_str(status, "version", tsr_version);
    (void)json_set_bool(status, "ready", role_is_ready(r));
    (void)json_set_str(status, "health", json_array_size(warnings) == 0 ? "OK" : "WARNING");
    (void)json_set_int(status, "bytes", usage.bytes);
    (void)json_set_int(status, "limit_bytes", usage.limit_bytes);
    (void)json_set_int(status, "downloads", (int64_t)usage.downloads);
    (void)json_object_set_new(status, "hosts", hosts_of(r));
    (void)json_object_set_new(status, "warnings", warnings);
    return status;
}

static void reply_metrics(struct http_req *req)
{
    buf_auto_t text = {0};
    int rv = metric_render(&text);
    if (rv == 0) {
        http_reply(req, 200, "text/plain; version=0.0.4", text.data, text.size);
    } else {
        role_reply_error(req, rv, err_text(rv));
    }
}

static bool is(const struct http_req *req, enum http_method method, const char *path)
{
    return http_method(req) == method && strcmp(http_path(req), path) == 0;
}

static void handle(void *role, struct http_req *req)
{
    struct cache_role *r = role;
    if (is(req, HTTP_METHOD_GET, "/metrics")) {
        reply_metrics(req);
    } else if (r->stopping) {
        role_reply_error(req, TSR_EUNAVAILABLE,
                         "This cache is finishing its requests before it stops.");
    } else if (is(req, HTTP_METHOD_POST, "/v1/join-cluster")) {
        role_join(r, req);
    } else if (!is(req, HTTP_METHOD_GET, "/v1/status")) {
        role_reply_error(req, TSR_ECONFLICT,
                         "This is a cache, which can only join a cluster and show its status. Use "
                         "an image host for everything else.");
    } else if (r->identity == NULL) {
        role_reply_error(
            req, TSR_EUNAVAILABLE,
            "This cache is not part of a cluster yet. Join one with a token for the role cache.");
    } else {
        role_reply_json(req, 200, status_of(r));
    }
}

int role_local_open(struct cache_role *r, struct err *err)
{
    char address[PATH_BYTES];
    (void)snprintf(address, sizeof(address), "unix:%s", r->cfg->admin_socket);
    int rv = http_server_new(r->loop, NULL, handle, r, &r->local);
    if (rv != 0) {
        return rv;
    }
    rv = http_server_listen(r->local, address, NULL, NULL, err);
    if (rv != 0) {
        return rv;
    }
    admin_socket_group(r->cfg);
    return 0;
}
