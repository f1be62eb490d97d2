#include "model/config_item.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/network.h"
#include "tessera/base/str.h"

static bool is_one_of(const char *const *words, size_t count, const char *item)
{
    for (size_t i = 0; i < count; i++) {
        if (str_ieq(words[i], item)) {
            return true;
        }
    }
    return false;
}

static bool address_ok(const char *item)
{
    char host[256];
    uint16_t port;
    return config_address(item, host, sizeof(host), &port) == 0;
}

static bool network_ok(const char *item)
{
    struct network n;
    return network_parse(item, &n);
}

static bool prefixed_ok(const char *item)
{
    return strchr(item, '/') != NULL && network_ok(item);
}

/* An address that one machine can have. */
static bool virtual_ip_ok(const char *item)
{
    enum { V4_BEFORE = 96 };
    static const char *const never[] = {"0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3",
                                        "::/127",    "fe80::/10",   "ff00::/8"};
    struct network n, other;
    if (!network_parse(item, &n)) {
        return false;
    }
    for (size_t i = 0; i < array_len(never); i++) {
        if (network_parse(never[i], &other) && network_has(&other, n.bytes)) {
            return false;
        }
    }
    bool ones = true, zeros = true;
    for (unsigned bit = n.bits; bit < 8 * NETWORK_ADDRESS; bit++) {
        bool one = (n.bytes[bit / 8] >> (7 - bit % 8) & 1) != 0;
        ones = ones && one;
        zeros = zeros && !one;
    }
    bool v4 = n.bytes[10] == 0xff && n.bytes[11] == 0xff && n.bits >= V4_BEFORE;
    /* The network itself, and with IPv4 all of its machines; not with one or two addresses. */
    return n.bits >= 8 * NETWORK_ADDRESS - 1 || (!zeros && !(v4 && ones));
}

static bool port_ok(const char *item)
{
    int64_t port;
    return item[0] != '0' && str_to_i64(item, 1, 65535, &port) == 0;
}

static bool scheme_ok(const char *item)
{
    return str_ieq(item, "http") || str_ieq(item, "https");
}

static bool method_ok(const char *item)
{
    static const char *const methods[] = {"glance-direct", "web-download", "copy-image",
                                          "glance-download"};
    return is_one_of(methods, array_len(methods), item);
}

static bool disk_format_ok(const char *item)
{
    static const char *const formats[] = {"ami", "ari",   "aki", "vhd", "vhdx", "vmdk",
                                          "raw", "qcow2", "vdi", "iso", "ploop"};
    return is_one_of(formats, array_len(formats), item);
}

static bool not_gpt(const char *item)
{
    return !str_ieq(item, "gpt");
}

static bool host_text(const char *text)
{
    return text[0] != 0 && strpbrk(text, " \t/@?#\"'") == NULL;
}

/* Browsers send a scheme in lower case, a host and a port, and nothing behind them. Extensions and
 * desktop programs have schemes of their own, and pages without an origin send "null". */
static bool origin_ok(const char *item)
{
    size_t scheme = strspn(item, "abcdefghijklmnopqrstuvwxyz0123456789+-.");
    bool url = scheme > 0 && str_starts(item + scheme, "://") && host_text(item + scheme + 3);
    return strcmp(item, "*") == 0 || strcmp(item, "null") == 0 || url;
}

static bool region_ok(const char *item)
{
    const char *url = strchr(item, '=');
    size_t scheme = url == NULL                                ? 0
                    : strncasecmp(url + 1, "https://", 8) == 0 ? 8
                    : strncasecmp(url + 1, "http://", 7) == 0  ? 7
                                                               : 0;
    return url != item && scheme > 0 && url[1 + scheme] != '\0';
}

static bool name_ok(const char *item)
{
    return network_ok(item) || (host_text(item) && strchr(item, '=') == NULL);
}

static bool setting_ok(const char *item)
{
    const struct config_setting *s = config_find(item);
    return s != NULL && config_is_storable(s) && !config_has_own_record(s);
}

static const struct {
    const char *unit;
    bool (*ok)(const char *item);
    const char *wanted;
} kinds[] = {
    {"addresses", address_ok, "an address such as [::]:9292"},
    {"networks", network_ok, "a network such as 10.20.0.0/16, or an address"},
    {"virtual IPs", prefixed_ok, "an address with its prefix length, such as 10.0.0.10/24"},
    {"virtual IPs", virtual_ip_ok,
     "usable: it is a network, broadcast, multicast, loopback or link-local address"},
    {"ports", port_ok, "a port from 1 to 65535"},
    {"schemes", scheme_ok, "http or https"},
    {"methods", method_ok, "glance-direct, web-download, copy-image or glance-download"},
    {"disk formats", not_gpt, "for this list: disk_format_gpt offers that format"},
    {"disk formats", disk_format_ok,
     "ami, ari, aki, vhd, vhdx, vmdk, raw, qcow2, vdi, iso or ploop"},
    {"origins", origin_ok, "an origin such as https://cloud.example.org, without a path, or *"},
    {"name=url", region_ok, "a region such as West=https://images.west.example.org:9292"},
    {"settings", setting_ok, "a setting that the cluster can store, other than replicas"},
    {"names", name_ok, "a host's name, *.name, an address or a network"},
};

const char *config_item_wanted(const char *unit, const char *item)
{
    if (!utf8_valid(item, strlen(item))) {
        return "UTF-8 text";
    }
    for (size_t i = 0; i < array_len(kinds); i++) {
        if (strcmp(kinds[i].unit, unit) == 0 && !kinds[i].ok(item)) {
            return kinds[i].wanted;
        }
    }
    return NULL;
}

bool config_item_listed(const struct config_list *list, const char *item)
{
    return is_one_of((const char *const *)list->items, list->count, item);
}
