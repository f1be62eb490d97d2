/* Decides which URLs and addresses a download may use.
 *
 * A URL is checked twice. First its text: scheme, port and host name, as parsed by the client that
 * will use the URL, so that there are no two opinions about the host. Then its address, right
 * before the connection is made, for each address and each redirect. The second check is the one
 * that protects, because names, numbers in any notation and changing answers all end in an
 * address. */
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "tessera/base/assert.h"
#include "tessera/base/network.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/image/import.h"
#include "tessera/meta.h"

/* --- addresses ------------------------------------------------------------------------------ */

/* IPv4 becomes ::ffff:a.b.c.d. */
static void map_ipv4(const void *ipv4, uint8_t out[16])
{
    memset(out, 0, 10);
    out[10] = out[11] = 0xff;
    memcpy(out + 12, ipv4, 4);
}

static bool bytes_of(const struct sockaddr *address, uint8_t out[16])
{
    if (address->sa_family == AF_INET) {
        map_ipv4(&((const struct sockaddr_in *)(const void *)address)->sin_addr, out);
    } else if (address->sa_family == AF_INET6) {
        memcpy(out, &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr, 16);
    }
    return address->sa_family == AF_INET || address->sa_family == AF_INET6;
}

static bool text_has(const char *network, const uint8_t bytes[16])
{
    struct network n;
    return network_parse(network, &n) && network_has(&n, bytes);
}

/* The special networks of RFC 6890 and later ones. */
static const char *const special[] = {
    "0.0.0.0/8",     "10.0.0.0/8",      "100.64.0.0/10",  "127.0.0.0/8",    "169.254.0.0/16",
    "172.16.0.0/12", "192.0.0.0/24",    "192.0.2.0/24",   "192.88.99.0/24", "192.168.0.0/16",
    "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/4",    "240.0.0.0/4",
    "::/128",        "::1/128",         "64:ff9b:1::/48", "100::/64",       "2001::/23",
    "2001:db8::/32", "3fff::/20",       "5f00::/16",      "fc00::/7",       "fe80::/10",
    "fec0::/10",     "ff00::/8",
};

/* The IPv4 address that an IPv6 address contains, as ::ffff:a.b.c.d. */
static bool embedded(const uint8_t b[16], uint8_t out[16])
{
    static const struct {
        const char *network;
        unsigned at;
    } forms[] = {
        {"64:ff9b::/96", 12}, /* NAT64 */
        {"2002::/16", 2},     /* 6to4 */
        {"::/96", 12},        /* IPv4-compatible, obsolete */
    };
    for (size_t i = 0; i < array_len(forms); i++) {
        if (text_has(forms[i].network, b)) {
            map_ipv4(b + forms[i].at, out);
            return true;
        }
    }
    return false;
}

static bool bytes_public(const uint8_t bytes[16])
{
    uint8_t inner[16];
    for (size_t i = 0; i < array_len(special); i++) {
        if (text_has(special[i], bytes)) {
            return false;
        }
    }
    return !embedded(bytes, inner) || bytes_public(inner);
}

bool import_address_public(const struct sockaddr *address)
{
    uint8_t bytes[16];
    return bytes_of(address, bytes) && bytes_public(bytes);
}

/* --- the cluster's own hosts ---------------------------------------------------------------- */

/* The host in "host:port" or in a URL, if it is an address. */
static void own_add(struct import_guard *g, const char *text)
{
    char authority[320];
    if (text == NULL || g->count == IMPORT_OWN_MAX) {
        return;
    }
    const char *slashes = strstr(text, "://");
    (void)str_copy(authority, sizeof(authority), slashes != NULL ? slashes + 3 : text);
    authority[strcspn(authority, "/")] = 0;
    if (network_address(authority, g->own[g->count])) {
        g->count++;
    }
}

void import_guard_init(struct import_guard *g, const struct import_rules *rules, struct meta *meta)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *hosts = NULL, *endpoint = NULL;
    json_t *host;
    size_t i;
    g->rules = rules;
    g->count = 0;
    for (i = 0; rules != NULL && rules->virtual_ips != NULL && i < rules->virtual_ips->count; i++) {
        own_add(g, rules->virtual_ips->items[i]);
    }
    if (meta_view_open(meta, &view) != 0) {
        return;
    }
    if (meta_host_list(view, &hosts) == 0) {
        json_array_foreach(hosts, i, host)
        {
            own_add(g, json_str(host, "api_url"));
            own_add(g, json_str(host, "peer_address"));
            own_add(g, json_str(host, "raft_address"));
        }
    }
    if (meta_endpoint_get(view, &endpoint) == 0) {
        own_add(g, json_str(endpoint, "address"));
    }
}

bool import_guard_allows(void *guard, const struct sockaddr *address)
{
    const struct import_guard *g = guard;
    uint8_t bytes[16], inner[16];
    if (!bytes_of(address, bytes)) {
        return false;
    }
    if (!embedded(bytes, inner)) {
        memcpy(inner, bytes, sizeof(inner));
    }
    if (config_list_has_address(g->rules->hosts_denied, bytes) ||
        config_list_has_address(g->rules->hosts_denied, inner)) {
        return false;
    }
    if (config_list_has_address(g->rules->addresses_allowed, bytes)) {
        return true;
    }
    for (size_t i = 0; i < g->count; i++) {
        if (memcmp(g->own[i], bytes, 16) == 0 || memcmp(g->own[i], inner, 16) == 0) {
            return false;
        }
    }
    return bytes_public(bytes);
}

const char *import_guard_setting(const struct import_rules *rules)
{
    bool denies = rules->hosts_denied != NULL && rules->hosts_denied->count > 0;
    return denies ? "import_addresses_allowed or import_hosts_denied" : "import_addresses_allowed";
}

/* --- URLs ----------------------------------------------------------------------------------- */

static bool list_has(const struct config_list *list, const char *text,
                     bool (*matches)(const char *item, const char *text))
{
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        if (matches(list->items[i], text)) {
            return true;
        }
    }
    return false;
}

bool import_rules_method(const struct import_rules *rules, const char *name)
{
    return rules != NULL && list_has(rules->methods, name, str_ieq);
}

const char *import_rules_region(const struct import_rules *rules, const char *name)
{
    size_t size = strlen(name);
    for (size_t i = 0; rules->regions != NULL && i < rules->regions->count; i++) {
        const char *item = rules->regions->items[i];
        if (strncmp(item, name, size) == 0 && item[size] == '=') {
            return item + size + 1;
        }
    }
    return NULL;
}

/* "name", "*.name" (everything below that name), or a network that contains the address @host. */
static bool host_matches(const char *pattern, const char *host)
{
    uint8_t address[16];
    if (str_starts(pattern, "*.")) {
        size_t tail = strlen(pattern) - 1, size = strlen(host);
        return size > tail && str_ieq(host + size - tail, pattern + 1);
    }
    return str_ieq(pattern, host) || (network_address(host, address) && text_has(pattern, address));
}

const char *import_rules_proxy(const struct import_rules *rules, const char *host)
{
    bool none = rules->proxy == NULL || rules->proxy[0] == '\0';
    return none || list_has(rules->proxy_except, host, host_matches) ? NULL : rules->proxy;
}

struct refusal {
    const char *why; /* NULL: the URL is allowed */
    const char *setting;
};

static struct refusal url_refusal(const struct import_rules *rules, const struct http_client_url *u)
{
    char port[16];
    (void)snprintf(port, sizeof(port), "%u", u->port);
    if (u->has_user) {
        return (struct refusal){"it has a user name or password", NULL};
    }
    if (!list_has(rules->schemes, u->scheme, str_ieq)) {
        return (struct refusal){"its scheme is not allowed", "import_schemes"};
    }
    if (!list_has(rules->ports, port, str_ieq)) {
        return (struct refusal){"its port is not allowed", "import_ports"};
    }
    if (list_has(rules->hosts_denied, u->host, host_matches)) {
        return (struct refusal){"its server is not allowed", "import_hosts_denied"};
    }
    bool some = rules->hosts_allowed != NULL && rules->hosts_allowed->count > 0;
    if (some && !list_has(rules->hosts_allowed, u->host, host_matches)) {
        return (struct refusal){"its server is not allowed", "import_hosts_allowed"};
    }
    return (struct refusal){0};
}

/* The part of it that a message may show. */
static void shown(const char *url, char out[128])
{
    (void)redact_url(url, out, 128);
    for (char *p = out; *p != 0; p++) {
        *p = *p > ' ' && *p < 0x7f ? *p : '?';
    }
}

int import_rules_url(const struct import_rules *rules, const char *url, struct http_client_url *out,
                     struct err *err)
{
    char text[128];
    struct refusal refusal = {.why = "it is not a complete URL, or a character must be escaped"};
    int rv = http_client_url_parse(url, out);
    if (rv == 0) {
        size_t size = strlen(out->host);
        if (size > 1 && out->host[size - 1] == '.') {
            out->host[size - 1] = 0; /* a dot at the end does not change the name */
        }
        refusal = url_refusal(rules, out);
        rv = refusal.why == NULL ? 0 : TSR_EINVAL;
    }
    if (rv == TSR_EINVAL) {
        shown(url, text);
        return err_blame(err, refusal.setting,
                         err_set(err, TSR_EINVAL,
                                 "URI for web-download does not pass filtering: %s (%s)", text,
                                 refusal.why));
    }
    return rv;
}
