/* The cluster's own origins, for its pages, which use another host when theirs dies.
 *
 * GET /v1/endpoints tells any user where the hosts are. It reveals no more than the catalog and the
 * pages do: no names, and no states of disks. */
#include "api/ui/sites.h"

#include <arpa/inet.h>
#include <string.h>

#include "api/url_fit.h"
#include "tessera/base/buf.h"
#include "tessera/base/str.h"
#include "tessera/sys/http_client.h"
#include "tessera/base/hosts.h"

enum { ORIGIN_SIZE = 300 };

/* Browsers write names in small letters, and IPv6 addresses in their shortest form. */
static void name_as_browsers(char *host, size_t room)
{
    char address[INET6_ADDRSTRLEN], port[16];
    struct in6_addr ip;
    char *end = host[0] == '[' ? strchr(host, ']') : NULL;
    for (char *p = host; *p != '\0'; p++) {
        *p = *p >= 'A' && *p <= 'Z' ? (char)(*p - 'A' + 'a') : *p;
    }
    if (end == NULL || !str_copy(port, sizeof(port), end + 1)) {
        return;
    }
    *end = '\0';
    if (inet_pton(AF_INET6, host + 1, &ip) == 1 &&
        inet_ntop(AF_INET6, &ip, address, sizeof(address)) != NULL) {
        (void)snprintf(host, room, "[%s]%s", address, port);
    } else {
        *end = ']';
    }
}

/* An IPv6 address needs its closing bracket, and only a port may follow that. */
static bool brackets_fit(const char *host)
{
    const char *end = strchr(host, ']');
    return host[0] != '[' || (end != NULL && (end[1] == '\0' || end[1] == ':'));
}

/* The origin of a URL, "https://host:9292", as browsers write it. False: it has none, or would be
 * ambiguous in a header. */
static bool origin_of(const char *url, char out[ORIGIN_SIZE])
{
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    size_t host = strcspn(url + scheme, "/?#");
    if (scheme == 0 || host == 0 || scheme + host >= ORIGIN_SIZE) {
        return false;
    }
    memcpy(out, url, scheme + host);
    out[scheme + host] = '\0';
    const char *port = scheme == 8 ? ":443" : ":80";
    size_t size = strlen(out), tail = strlen(port);
    if (size > tail && strcmp(out + size - tail, port) == 0) {
        out[size - tail] = '\0'; /* browsers leave out the default port */
    }
    if (!http_host_valid(out + scheme) || !brackets_fit(out + scheme)) {
        return false;
    }
    name_as_browsers(out + scheme, ORIGIN_SIZE - scheme);
    return true;
}

struct site {
    char origin[ORIGIN_SIZE];
    const char *path; /* at which a proxy serves the API; other paths there are not Tessera's */
    size_t path_size;
    const char *state;
};
typedef bool site_fn(void *arg, const struct site *site);

/* Returns what @each does, or false if @url is NULL or has no origin. */
static bool visit(const char *url, const char *state, site_fn *each, void *arg)
{
    struct site site = {.state = state};
    if (url == NULL || !origin_of(url, site.origin)) {
        return false;
    }
    const char *host = url + strcspn(url, "/") + strlen("//");
    site.path = host + strcspn(host, "/?#");
    site.path_size = strcspn(site.path, "?#");
    while (site.path_size > 0 && site.path[site.path_size - 1] == '/') {
        site.path_size--;
    }
    return each(arg, &site);
}

/* Calls @each for each host that is a member, or for each that has @left, until it returns true. */
static bool hosts_find(const struct api_req *r, bool left, site_fn *each, void *arg)
{
    struct meta_view *view = NULL;
    json_auto_t *hosts = NULL;
    json_t *h;
    size_t i;
    if (r->o->meta == NULL || meta_view_open(r->o->meta, &view) != 0) {
        return false;
    }
    (void)meta_host_list(view, &hosts);
    meta_view_close(view);
    json_array_foreach(hosts, i, h)
    {
        if (hosts_left(h) == left &&
            visit(json_str(h, "api_url"), json_str_or(h, "state", ""), each, arg)) {
            return true;
        }
    }
    return false;
}

/* Calls @each for public_endpoint, the virtual IP and each host, until it returns true. */
static bool sites_find(const struct api_req *r, site_fn *each, void *arg)
{
    return visit(r->o->public_endpoint, "up", each, arg) ||
           visit(r->o->virtual_url, "up", each, arg) || hosts_find(r, false, each, arg);
}

static bool site_is(void *arg, const struct site *site)
{
    return strcmp(arg, site->origin) == 0;
}

bool api_site_known(const struct api_req *r, const char *origin)
{
    char wanted[ORIGIN_SIZE];
    return str_copy(wanted, sizeof(wanted), origin) && sites_find(r, site_is, wanted);
}

bool api_site_removed(const struct api_req *r, const char *origin)
{
    char wanted[ORIGIN_SIZE];
    return str_copy(wanted, sizeof(wanted), origin) && hosts_find(r, true, site_is, wanted);
}

static bool site_append(void *arg, const struct site *site)
{
    const char *origin = site->origin;
    const char *address = strstr(origin, "://[");
    if (address == NULL) {
        (void)buf_printf(arg, " %s", origin);
    } else { /* such a policy cannot name an IPv6 address, so its port has to do */
        (void)buf_printf(arg, " %.*s://*%s", (int)(address - origin), origin,
                         strchr(address, ']') + 1);
    }
    return false;
}

void api_sites_text(const struct api_req *r, struct buf *out)
{
    (void)sites_find(r, site_append, out);
}

static bool site_json(void *arg, const struct site *site)
{
    (void)json_array_append_new(arg, json_pack("{s:s+%,s:s}", "url", site->origin, site->path,
                                               site->path_size, "state", site->state));
    return false;
}

/* Where the browser would refuse the certificate, it gets the URL by which it came, once. */
static void keep_accepted(const struct api_req *r, const struct url_fit *fit, json_t *list)
{
    char own[ORIGIN_SIZE];
    size_t count = json_array_size(list);
    size_t configured = r->o->public_endpoint != NULL && r->o->public_endpoint[0] != '\0';
    for (size_t i = count; i > configured; i--) {
        if (!url_fit_accepts(fit, json_str(json_array_get(list, i - 1), "url"))) {
            (void)json_array_remove(list, i - 1);
        }
    }
    if (json_array_size(list) < count && origin_of(fit->origin, own) && !api_site_known(r, own)) {
        (void)json_array_append_new(list, json_pack("{s:s,s:s}", "url", own, "state", "up"));
    }
}

static void endpoints(struct api_req *r)
{
    url_fit_auto_t fit = {0};
    if (!r->local && !url_fit_open_or_reply(r, &fit)) {
        return;
    }
    json_t *list = json_array();
    (void)sites_find(r, site_json, list);
    keep_accepted(r, &fit, list);
    api_json(r, 200, json_pack("{s:o}", "endpoints", list));
}

/* What these hosts have served and stored in the last day. */
static void history(struct api_req *r)
{
    api_cluster_call(r, "history", NULL, 200);
}

const struct api_route api_site_routes[] = {
    {HTTP_METHOD_GET, "/v1/endpoints", endpoints, API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/history", history, API_ADMIN | API_NO_BODY},
    {0},
};
