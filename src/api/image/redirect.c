/* A redirect that a client cannot follow is a failed download, whereas one that stays here only
 * delays the move. So each doubt keeps the download here.
 *
 * Only connections at the virtual IP are redirected, and only to a host's own address. So there is
 * no loop. The client repeats its request there, with its token and its range. */
#include "api/image/redirect.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/url_fit.h"
#include "tessera/model/config.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/sys/http_client.h"
#include "tessera/sys/transfers.h"

enum { URL_MAX = 512 };

static bool has_header(const struct api_req *r, const char *name)
{
    return http_header(r->http, name) != NULL;
}

/* Tessera's own imports and commands follow only if they say so. A command names no User-Agent. */
static bool is_own_client(const struct api_req *r)
{
    const char *agent = http_header(r->http, "User-Agent"),
               *accept = http_header(r->http, "Accept");
    return agent != NULL ? str_starts(agent, "Tessera/")
                         : accept != NULL && strcmp(accept, "*/*") == 0;
}

static bool is_proxied(const struct api_req *r)
{
    uint8_t peer[NETWORK_ADDRESS];
    return has_header(r, "X-Forwarded-For") || has_header(r, "X-Forwarded-Host") ||
           has_header(r, "X-Forwarded-Proto") || has_header(r, "Forwarded") ||
           has_header(r, "Via") ||
           (network_address(conn_peer_address(http_conn(r->http)), peer) &&
            config_list_has_address(r->o->trusted_proxies, peer));
}

/* Links are for any program, and a browser trusts a certificate and a page's script only for one
 * origin. A backup has its own route. */
static bool client_follows(const struct api_req *r)
{
    return (r->route->flags & (API_LINK | API_TICKET | API_ADMIN)) == 0 &&
           !has_header(r, "Origin") && !has_header(r, "Sec-Fetch-Mode") && !is_proxied(r) &&
           (!is_own_client(r) || has_header(r, "X-Tessera-Redirect"));
}

static bool url_address(const char *url, uint8_t out[NETWORK_ADDRESS])
{
    struct http_client_url parts;
    return http_client_url_parse(url, &parts) == 0 && network_address(parts.host, out);
}

/* A client that has named the virtual IP itself is behind no NAT, and trusts the cluster's
 * authority. So it can use a host in the same network whose certificate that authority signed. */
static bool is_surely_usable(const struct api_req *r, const json_t *host, const struct network *ip)
{
    char origin[URL_MAX];
    uint8_t named[NETWORK_ADDRESS], own[NETWORK_ADDRESS];
    http_origin(r->http, origin, sizeof(origin));
    return r->o->own_authority && json_str(json_obj(host, "certificates"), "api") == NULL &&
           url_address(origin, named) && memcmp(named, ip->bytes, NETWORK_ADDRESS) == 0 &&
           url_address(json_str_or(host, "api_url", ""), own) && network_has(ip, own);
}

static bool is_usable(const struct api_req *r, const json_t *host, const struct network *ip)
{
    const char *url = json_str_or(host, "api_url", "");
    uint8_t own[NETWORK_ADDRESS];
    if (!str_starts(url, conn_is_tls(http_conn(r->http)) ? "https://" : "http://") ||
        (url_address(url, own) && memcmp(own, ip->bytes, NETWORK_ADDRESS) == 0)) {
        return false;
    }
    return strcmp(r->o->redirect, "yes") == 0 || is_surely_usable(r, host, ip);
}

/* A host without a replica might read from this one, which is about to stop. */
static bool has_replica(const json_t *record, uint64_t host)
{
    char key[24];
    (void)snprintf(key, sizeof(key), "%" PRIu64, host);
    return strcmp(json_str_or(json_obj(record, "replicas"), key, ""), "present") == 0;
}

static bool find_target(const struct api_req *r, const json_t *record, char out[URL_MAX])
{
    uint64_t ids[TRANSFERS_TARGETS_MAX];
    struct network ip;
    meta_view_auto_t *view = NULL;
    url_fit_auto_t fit = {0};
    bool found = false;
    size_t count = transfers_targets(http_conn(r->http), ids, &ip);
    if (count == 0 || !client_follows(r) || meta_view_open(r->o->meta, &view) != 0 ||
        url_fit_open(r, view, &fit) != 0) {
        return false;
    }
    for (size_t i = 0; i < count && !found; i++) {
        json_auto_t *host = NULL;
        found = has_replica(record, ids[i]) && meta_host_get(view, ids[i], &host) == 0 &&
                is_usable(r, host, &ip) && url_fit_accepts(&fit, json_str(host, "api_url")) &&
                str_copy(out, URL_MAX, json_str(host, "api_url"));
    }
    return found;
}

bool redirect_download(struct api_req *r, const json_t *record)
{
    char url[URL_MAX];
    buf_auto_t location = {0};
    const char *query = http_query(r->http);
    if (r->o->redirect == NULL || strcmp(r->o->redirect, "no") == 0 || r->stale ||
        !find_target(r, record, url)) {
        return false;
    }
    api_trim_slashes(url);
    if (buf_printf(&location, "%s/v2/images/%s/file%s%s", url, json_str_or(record, "id", ""),
                   query[0] != '\0' ? "?" : "", query) != 0) {
        return false;
    }
    http_set_header(r->http, "Location", location.data);
    api_text(r, 307, "text/plain",
             "This address is about to move. Download the image from the URL in Location.\n");
    return true;
}
