/* Requests of browsers from other origins (Fetch standard, CORS): preflights, and the headers of
 * replies. An unknown origin gets the usual reply without these headers, and the browser then hides
 * the reply from the page. Known are the configured origins and the cluster's own. */
#include <stdio.h>
#include <string.h>

#include "api/face.h"
#include "api/ui/sites.h"
#include "tessera/model/config.h"

static const char methods[] = "GET, HEAD, PUT, POST, PATCH, DELETE";

static bool origin_allowed(const struct api_req *r, const char *origin)
{
    const struct config_list *list = r->o->cors_origins;
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        if (strcmp(list->items[i], "*") == 0 || strcmp(list->items[i], origin) == 0) {
            return true;
        }
    }
    return r->o->ui && api_site_known(r, origin); /* a page may continue with another host */
}

/* A page may still be open at the address of a host that was removed. That address may belong to
 * somebody else by now, so the page may only learn of the removal, and log out. */
static bool is_farewell(const struct api_req *r, const char *origin, bool preflight)
{
    const char *path = http_path(r->http);
    const char *method = preflight ? http_header(r->http, "Access-Control-Request-Method")
                                   : http_method_text(r->http);
    bool logs_out = method != NULL && strcmp(method, "DELETE") == 0 &&
                    strcmp(path, "/identity/v3/auth/tokens") == 0;
    return r->o->ui && (logs_out || strcmp(path, "/health/service") == 0) &&
           api_site_removed(r, origin);
}

/* Whether the text has only names of headers, because it goes into the reply. */
static bool is_names(const char *text)
{
    return strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_, ") ==
           strlen(text);
}

/* A page of an allowed origin may send any header, because portals have headers of their own.
 * Horizon, for example, adds X-CSRFToken to every call. */
static void preflight_headers(struct api_req *r)
{
    enum { ASKED_MAX = 1000 };
    const char *asked = http_header(r->http, "Access-Control-Request-Headers");
    char allowed[ASKED_MAX + 300];
    bool more = asked != NULL && asked[0] != '\0' && strlen(asked) <= ASKED_MAX && is_names(asked);
    (void)snprintf(allowed, sizeof(allowed),
                   "Accept, Content-Type, Idempotency-Key, Range, X-Auth-Token, "
                   "X-Image-Meta-Store, X-OpenStack-Image-Size, X-OpenStack-Request-ID, "
                   "X-Subject-Token%s%s",
                   more ? ", " : "", more ? asked : "");
    http_set_header(r->http, "Access-Control-Allow-Methods", methods);
    http_set_header(r->http, "Access-Control-Allow-Headers", allowed);
    http_set_header(r->http, "Access-Control-Max-Age", "3600");
}

bool api_cors(struct api_req *r)
{
    const char *origin = http_header(r->http, "Origin");
    bool preflight = http_method(r->http) == HTTP_METHOD_OPTIONS;
    bool listed = r->o->cors_origins != NULL && r->o->cors_origins->count > 0;
    if (origin != NULL && (listed || r->o->ui)) {
        http_set_header(r->http, "Vary", "Origin"); /* also if the origin is not allowed */
        bool allowed = origin_allowed(r, origin);
        if (!allowed && is_farewell(r, origin, preflight)) {
            http_set_header(r->http, "X-Tessera-Origin-Removed", "true");
            allowed = true;
        }
        if (allowed) {
            http_set_header(r->http, "Access-Control-Allow-Origin", origin);
            http_set_header(
                r->http, "Access-Control-Expose-Headers",
                "x-openstack-request-id, Content-MD5, Content-Range, Location, ETag, Retry-After, "
                "OpenStack-image-import-methods, OpenStack-image-store-ids, X-Subject-Token, "
                "X-Tessera-Stale, X-Tessera-Removed, X-Tessera-Origin-Removed");
            if (preflight) {
                preflight_headers(r);
            }
        }
    }
    if (preflight) {
        struct api_match found = {0};
        if (http_segments_parse(http_path(r->http), &r->segments)) {
            api_route_find(r, &found);
        }
        http_set_header(r->http, "Allow", found.allow[0] != '\0' ? found.allow : methods);
        api_empty(r, 200);
    }
    return preflight;
}
