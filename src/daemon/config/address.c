/* How other hosts and clients reach this host, according to the settings and the machine's
 * interfaces. */
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "daemon/daemon.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/sys/interfaces.h"

/* Text of an interface's address, or false for kinds that are none. */
static bool address_text(const struct ifaddrs *i, char out[INET6_ADDRSTRLEN])
{
    if (i->ifa_addr == NULL) {
        return false;
    }
    if (i->ifa_addr->sa_family == AF_INET) {
        const struct sockaddr_in *a = (const void *)i->ifa_addr;
        return inet_ntop(AF_INET, &a->sin_addr, out, INET6_ADDRSTRLEN) != NULL;
    }
    if (i->ifa_addr->sa_family == AF_INET6) {
        const struct sockaddr_in6 *a = (const void *)i->ifa_addr;
        return !IN6_IS_ADDR_LINKLOCAL(&a->sin6_addr) &&
               inet_ntop(AF_INET6, &a->sin6_addr, out, INET6_ADDRSTRLEN) != NULL;
    }
    return false;
}

/* Chooses the address at which others reach this machine, as far as its interfaces show. They may
 * not all be up yet. */
static void choose_address(const char *known, const char *name, char *out, size_t size)
{
    struct interface_address list[INTERFACES_MAX];
    const struct interface_address *a = interfaces_choose(list, interfaces_list(list), known);
    (void)str_copy(out, size, a != NULL ? a->address : known[0] != '\0' ? known : name);
}

/* The address stands for all addresses of this machine, so others cannot use it. */
static bool any_address(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* A listener on one address is reached at that address. So clients and hosts can have separate
 * networks, and one machine can have several hosts on loopback. advertise_address overrides
 * this. */
static int with_port(const struct config *cfg, const char *advertise, const char *listen,
                     const char *prefix, char *out, size_t size)
{
    char host[256];
    uint16_t port = 0;
    int rv = config_address(listen, host, sizeof(host), &port);
    if (rv != 0) {
        return rv;
    }
    if (cfg->advertise_address[0] == '\0' && !any_address(host)) {
        advertise = host;
    }
    const char *form = strchr(advertise, ':') != NULL ? "%s[%s]:%u" : "%s%s:%u";
    (void)snprintf(out, size, form, prefix, advertise, (unsigned)port);
    return 0;
}

static int addresses_set(const struct config *cfg, struct host_addresses *out, struct err *err)
{
    if (with_port(cfg, out->advertise, cfg->api_listen.items[0], "https://", out->api_url,
                  sizeof(out->api_url)) != 0 ||
        with_port(cfg, out->advertise, cfg->peer_listen, "", out->peer_address,
                  sizeof(out->peer_address)) != 0 ||
        with_port(cfg, out->advertise, cfg->raft_listen, "", out->raft_address,
                  sizeof(out->raft_address)) != 0) {
        return err_set(err, TSR_EINVAL, "api_listen, peer_listen and raft_listen need a port");
    }
    virtual_ip_url(cfg, out->virtual_url, sizeof(out->virtual_url));
    return 0;
}

int host_addresses_of(const struct config *cfg, struct host_addresses *out, struct err *err)
{
    memset(out, 0, sizeof(*out));
    if (cfg->host_name[0] != '\0') {
        (void)str_copy(out->name, sizeof(out->name), cfg->host_name);
    } else if (gethostname(out->name, sizeof(out->name) - 1) != 0) {
        return err_set(err, TSR_EINVAL, "the system has no host name; set host_name");
    }
    if (cfg->advertise_address[0] != '\0') {
        (void)str_copy(out->advertise, sizeof(out->advertise), cfg->advertise_address);
    } else {
        choose_address("", out->name, out->advertise, sizeof(out->advertise));
    }
    return addresses_set(cfg, out, err);
}

/* --- the address that is known -------------------------------------------------------------- */

static bool host_of(const char *address, char *out, size_t size)
{
    uint16_t port = 0;
    return config_address(address, out, size, &port) == 0;
}

/* Which of this host's addresses depends on its interfaces: that of the first listener on all
 * addresses. NULL: each listener has an address of its own. */
static const char *chosen_key(const struct config *cfg)
{
    char host[256];
    if (host_of(cfg->api_listen.items[0], host, sizeof(host)) && any_address(host)) {
        return "api_url";
    }
    if (host_of(cfg->peer_listen, host, sizeof(host)) && any_address(host)) {
        return "peer_address";
    }
    return host_of(cfg->raft_listen, host, sizeof(host)) && any_address(host) ? "raft_address"
                                                                              : NULL;
}

void host_known_address(const struct daemon *d, const char *key, char *out, size_t size)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    out[0] = '\0';
    if (meta_view_open(d->host.meta, &view) != 0) {
        return;
    }
    if (meta_host_get(view, d->host.files.me.host_id, &record) == 0) {
        const char *text = json_str_or(record, key, "");
        const char *start = strstr(text, "://");
        if (!host_of(start != NULL ? start + 3 : text, out, size)) {
            out[0] = '\0';
        }
    }
}

void host_interfaces_text(char *out, size_t size)
{
    struct interface_address list[INTERFACES_MAX];
    size_t count = interfaces_list(list), used = 0;
    (void)str_copy(out, size, "none");
    for (size_t i = 0; i < count && used < size; i++) {
        int n = snprintf(out + used, size - used, "%s%s %s", i > 0 ? ", " : "", list[i].name,
                         list[i].address);
        used += n > 0 ? (size_t)n : 0;
    }
}

int host_addresses_keep(struct daemon *d, struct err *err)
{
    const char *key = chosen_key(&d->cfg);
    char known[256] = "", all[512];
    if (d->cfg.advertise_address[0] != '\0' || key == NULL) {
        return 0;
    }
    if (d->host.meta != NULL) {
        host_known_address(d, key, known, sizeof(known));
    }
    choose_address(known, d->host.addresses.name, d->host.addresses.advertise,
                   sizeof(d->host.addresses.advertise));
    host_interfaces_text(all, sizeof(all));
    bool moves = known[0] != '\0' && strcmp(known, d->host.addresses.advertise) != 0;
    log_write(moves ? LOG_WARN : LOG_INFO, "daemon",
              "advertise_address is not set: others reach this host at %s%s%s (interfaces: %s)",
              d->host.addresses.advertise, moves ? ", no longer at " : "", moves ? known : "", all);
    return addresses_set(&d->cfg, &d->host.addresses, err);
}

static void add_name(json_t *list, const char *text)
{
    struct in6_addr six;
    struct in_addr four;
    char entry[300];
    bool ip = inet_pton(AF_INET, text, &four) == 1 || inet_pton(AF_INET6, text, &six) == 1;
    (void)snprintf(entry, sizeof(entry), "%s:%s", ip ? "IP" : "DNS", text);
    size_t i;
    json_t *v;
    json_array_foreach(list, i, v)
    {
        if (strcmp(json_string_value(v), entry) == 0) {
            return;
        }
    }
    json_array_append_new(list, json_string(entry));
}

/* `tessera host rename` gave it another name than its settings have. */
static void add_called(json_t *list, const struct host_addresses *a)
{
    if (a->called[0] != '\0') {
        add_name(list, a->called);
    }
}

/* Host part of "https://name:port/..". */
static void add_url_host(json_t *list, const char *url)
{
    const char *p = strstr(url, "://");
    char host[256];
    if (p == NULL || !str_copy(host, sizeof(host), p + 3)) {
        return;
    }
    if (host[0] == '[') {
        host[strcspn(host, "]")] = '\0';
        add_name(list, host + 1);
        return;
    }
    host[strcspn(host, ":/")] = '\0';
    if (host[0] != '\0') {
        add_name(list, host);
    }
}

/* Of "10.0.0.10/24". */
static void add_ip(json_t *list, const char *text)
{
    char ip[VIRTUAL_IP_TEXT];
    (void)str_copy(ip, sizeof(ip), text);
    ip[strcspn(ip, "/")] = '\0';
    add_name(list, ip);
}

json_t *host_endpoint_names(const struct config *cfg, const struct host_addresses *a)
{
    json_t *list = json_array();
    add_url_host(list, cfg->public_endpoint);
    add_url_host(list, cfg->internal_endpoint);
    if (json_array_size(list) > 0) { /* these serve the API behind a proxy */
        add_name(list, a->name);
        add_name(list, a->advertise);
        add_called(list, a);
    }
    return list;
}

json_t *host_alt_names(const struct config *cfg, const struct host_addresses *a)
{
    json_t *list = json_array();
    struct ifaddrs *all = NULL;
    char text[INET6_ADDRSTRLEN];
    add_name(list, a->name);
    add_name(list, a->advertise);
    add_called(list, a);
    add_name(list, "localhost");
    add_name(list, "127.0.0.1");
    add_name(list, "::1");
    add_url_host(list, cfg->public_endpoint);
    add_url_host(list, cfg->internal_endpoint);
    for (size_t i = 0; i < cfg->virtual_ip.count; i++) {
        add_ip(list, cfg->virtual_ip.items[i]);
    }
    if (getifaddrs(&all) == 0) {
        for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
            if (json_array_size(list) < 24 && address_text(i, text)) {
                add_name(list, text);
            }
        }
        freeifaddrs(all);
    }
    return list;
}
