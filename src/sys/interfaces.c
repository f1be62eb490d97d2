#include "tessera/sys/interfaces.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "sys/virtual_ip/rtnetlink.h"
#include "tessera/base/assert.h"
#include "tessera/base/network.h"
#include "tessera/base/str.h"

enum { BRIDGE_DIGITS = 12 /* Docker names the bridges of further networks br-<12 hex digits> */ };
enum { LIST_TRIES = 5 /* the kernel gives up a list while addresses change */ };

bool interface_for_guests(const char *name)
{
    static const char *const begin[] = {"virbr",   "vnet",   "tap",     "macvtap", "vmnet",
                                        "vboxnet", "docker", "podman",  "cni",     "veth",
                                        "lxcbr",   "lxdbr",  "incusbr", "flannel", "cali",
                                        "cilium",  "weave",  "kube-",   "nerdctl"};
    for (size_t i = 0; i < array_len(begin); i++) {
        if (strncmp(name, begin[i], strlen(begin[i])) == 0) {
            return true;
        }
    }
    size_t digits = 0;
    if (strncmp(name, "br-", 3) == 0) {
        while (isxdigit((unsigned char)name[3 + digits])) {
            digits++;
        }
    }
    return digits == BRIDGE_DIGITS && name[3 + digits] == '\0';
}

/* --- the system's ---------------------------------------------------------------------------- */

/* The interface of the default route in this process's network namespace, from /proc/net/route. ""
 * if there is none. */
static void default_route(char out[16])
{
    char line[256], name[16], dest[9], gateway[9], mask[9];
    unsigned flags, refs, use, metric, best = 0;
    FILE *f = fopen("/proc/net/route", "re");
    out[0] = '\0';
    while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
        if (sscanf(line, "%15s %8s %8s %x %u %u %u %8s", name, dest, gateway, &flags, &refs, &use,
                   &metric, mask) == 8 &&
            strcmp(dest, "00000000") == 0 && strcmp(mask, "00000000") == 0 &&
            (out[0] == '\0' || metric < best)) {
            (void)str_copy(out, 16, name);
            best = metric;
        }
    }
    if (f != NULL) {
        (void)fclose(f);
    }
}

/* The same from /proc/net/ipv6_route: destination and its prefix are all zeros. */
static void default_route6(char out[16])
{
    char line[256], dest[33], prefix[3], name[16];
    FILE *f = fopen("/proc/net/ipv6_route", "re");
    out[0] = '\0';
    while (f != NULL && out[0] == '\0' && fgets(line, sizeof(line), f) != NULL) {
        if (sscanf(line, "%32s %2s %*s %*s %*s %*s %*s %*s %*s %15s", dest, prefix, name) == 3 &&
            strspn(dest, "0") == 32 && strcmp(prefix, "00") == 0 && strcmp(name, "lo") != 0) {
            (void)str_copy(out, 16, name);
        }
    }
    if (f != NULL) {
        (void)fclose(f);
    }
}

static bool address_text(const struct sockaddr *a, struct interface_address *out)
{
    if (a == NULL) {
        return false;
    }
    if (a->sa_family == AF_INET) {
        const struct sockaddr_in *four = (const void *)a;
        bool local = (ntohl(four->sin_addr.s_addr) >> 16) == 0xa9fe; /* RFC 3927 */
        return !local &&
               inet_ntop(AF_INET, &four->sin_addr, out->address, sizeof(out->address)) != NULL;
    }
    if (a->sa_family == AF_INET6) {
        const struct sockaddr_in6 *six = (const void *)a;
        out->v6 = true;
        return !IN6_IS_ADDR_LINKLOCAL(&six->sin6_addr) &&
               inet_ntop(AF_INET6, &six->sin6_addr, out->address, sizeof(out->address)) != NULL;
    }
    return false;
}

/* What the kernel knows of the listed addresses beyond getifaddrs. */
struct details {
    const struct interface_address *list;
    size_t count;
    struct rtnl_address of[INTERFACES_MAX];
};

static void note_details(void *arg, const struct rtnl_address *a)
{
    struct details *d = arg;
    for (size_t i = 0; i < d->count; i++) {
        uint8_t bytes[NETWORK_ADDRESS];
        if (network_address(d->list[i].address, bytes) &&
            memcmp(bytes, a->ip.bytes, sizeof(bytes)) == 0) {
            d->of[i] = *a;
        }
    }
}

static enum address_life life_by_flags(const struct details *d, size_t i)
{
    unsigned flags = d->list[i].v6 ? d->of[i].flags : 0; /* IPv4 gives the bits other meanings */
    if ((flags & IFA_F_TEMPORARY) != 0) {
        return ADDRESS_TEMPORARY;
    }
    return d->of[i].marked || (flags & (IFA_F_DEPRECATED | IFA_F_DADFAILED)) != 0
               ? ADDRESS_DEPRECATED
               : ADDRESS_LASTING;
}

/* Programs add a floating IPv6 address without a network, or without the check for duplicates. Some
 * machines set their own address so too, so it must differ in that from another of its interface.
 */
static bool looks_floating(const struct details *d, size_t i)
{
    const struct rtnl_address *a = &d->of[i];
    if (!d->list[i].v6 || (a->flags & IFA_F_PERMANENT) == 0) {
        return false;
    }
    for (size_t k = 0; k < d->count; k++) {
        const struct rtnl_address *own = &d->of[k];
        bool single = a->ip.bits == 8 * NETWORK_ADDRESS && own->ip.bits < a->ip.bits;
        bool unchecked = k > i && (a->flags & IFA_F_NODAD) != 0 &&
                         (own->flags & IFA_F_NODAD) == 0 && own->ip.bits <= a->ip.bits;
        if (d->list[k].v6 && own->index == a->index && life_by_flags(d, k) == ADDRESS_LASTING &&
            (single || unchecked)) {
            return true;
        }
    }
    return false;
}

static void set_lives(struct interface_address *list, size_t count)
{
    struct details d = {.list = list, .count = count};
    struct err err = {0};
    int rv = TSR_EAGAIN;
    for (unsigned tries = 0; tries < LIST_TRIES && rv == TSR_EAGAIN; tries++) {
        rv = rtnl_list(note_details, &d, &err);
    }
    for (size_t i = 0; i < count; i++) {
        enum address_life life = life_by_flags(&d, i);
        list[i].life = life == ADDRESS_LASTING && looks_floating(&d, i) ? ADDRESS_FLOATING : life;
    }
}

size_t interfaces_list(struct interface_address out[INTERFACES_MAX])
{
    struct ifaddrs *all = NULL;
    char route[16], route6[16];
    size_t count = 0;
    if (getifaddrs(&all) != 0) {
        return 0;
    }
    default_route(route);
    default_route6(route6);
    for (const struct ifaddrs *i = all; i != NULL && count < INTERFACES_MAX; i = i->ifa_next) {
        struct interface_address *a = &out[count];
        *a = (struct interface_address){0};
        if ((i->ifa_flags & IFF_LOOPBACK) == 0 && (i->ifa_flags & IFF_UP) != 0 &&
            address_text(i->ifa_addr, a)) {
            (void)str_copy(a->name, sizeof(a->name), i->ifa_name);
            a->route = strcmp(a->name, a->v6 ? route6 : route) == 0;
            count++;
        }
    }
    freeifaddrs(all);
    set_lives(out, count);
    return count;
}

/* --- links ----------------------------------------------------------------------------------- */

/* 2: @i has the address; 1: it is on that network; 0: neither. */
static int nearness(const struct ifaddrs *i, const uint8_t address[NETWORK_ADDRESS])
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (i->ifa_addr == NULL || i->ifa_netmask == NULL) {
        return 0;
    }
    bool four = memcmp(address, mapped, sizeof(mapped)) == 0;
    if (i->ifa_addr->sa_family != (four ? AF_INET : AF_INET6)) {
        return 0;
    }
    size_t at =
        four ? offsetof(struct sockaddr_in, sin_addr) : offsetof(struct sockaddr_in6, sin6_addr);
    size_t size = four ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    const uint8_t *own = (const uint8_t *)i->ifa_addr + at,
                  *mask = (const uint8_t *)i->ifa_netmask + at;
    const uint8_t *wanted = address + NETWORK_ADDRESS - size;
    for (size_t k = 0; k < size; k++) {
        if (((own[k] ^ wanted[k]) & mask[k]) != 0) {
            return 0;
        }
    }
    return memcmp(own, wanted, size) == 0 ? 2 : 1;
}

void interface_of(const char *address, char out[16])
{
    struct ifaddrs *all = NULL;
    uint8_t bytes[NETWORK_ADDRESS];
    int best = 0;
    default_route(out);
    if (out[0] == '\0') {
        default_route6(out);
    }
    if (!network_address(address, bytes) || getifaddrs(&all) != 0) {
        return;
    }
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        int near = nearness(i, bytes);
        if (near > best) {
            best = near;
            (void)str_copy(out, 16, i->ifa_name);
            out[strcspn(out, ":")] = '\0'; /* the label of an address, such as eth0:1 */
        }
    }
    freeifaddrs(all);
}

enum address_owner interfaces_owner(const char *address)
{
    struct ifaddrs *all = NULL;
    uint8_t bytes[NETWORK_ADDRESS];
    enum address_owner owner = ADDRESS_FOREIGN;
    if (!network_address(address, bytes) || getifaddrs(&all) != 0) {
        return ADDRESS_UNKNOWN;
    }
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        int near = nearness(i, bytes);
        bool has_whole_network = (i->ifa_flags & IFF_LOOPBACK) != 0;
        if (near == 2 || (near == 1 && has_whole_network)) {
            owner = ADDRESS_OWN;
        }
    }
    freeifaddrs(all);
    return owner;
}

static int read_ipv4_setting(const char *name, const char *setting)
{
    char path[96];
    (void)snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/%s", name, setting);
    FILE *f = fopen(path, "re");
    if (f == NULL) {
        return 0;
    }
    int digit = fgetc(f);
    (void)fclose(f);
    return digit >= '0' && digit <= '9' ? digit - '0' : 0;
}

int interface_ipv4_setting(const char *name, const char *setting)
{
    int all = read_ipv4_setting("all", setting), own = read_ipv4_setting(name, setting);
    return all > own ? all : own;
}

/* An operator who has added routes through a router there has thought of those clients. */
bool interface_drops_routed(const char *name)
{
    enum { STRICT = 1 };
    char usual[16];
    bool has_router = false;
    int index = (int)if_nametoindex(name);
    default_route(usual);
    return index != 0 && interface_ipv4_setting(name, "rp_filter") == STRICT && usual[0] != '\0' &&
           strcmp(usual, name) != 0 && rtnl_has_router(index, &has_router, NULL) == 0 &&
           !has_router;
}

bool interface_has_link(const char *name)
{
    struct ifaddrs *all = NULL;
    bool linked = false;
    if (getifaddrs(&all) != 0) {
        return true; /* nothing is known against it */
    }
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        linked = linked || (strcmp(i->ifa_name, name) == 0 && (i->ifa_flags & IFF_RUNNING) != 0);
    }
    freeifaddrs(all);
    return linked;
}

/* --- the choice ------------------------------------------------------------------------------ */

const struct interface_address *interfaces_choose(const struct interface_address *list,
                                                  size_t count, const char *kept)
{
    const struct interface_address *best = NULL;
    int best_rank = 0;
    for (size_t i = 0; i < count; i++) {
        const struct interface_address *a = &list[i];
        if (interface_for_guests(a->name)) {
            continue;
        }
        int rank = (kept != NULL && strcmp(a->address, kept) == 0 ? 32 : 0) +
                   8 * (a->life - ADDRESS_TEMPORARY) + (a->v6 ? 0 : 4) + (a->route ? 2 : 0) + 1;
        /* The kernel lists an interface's newest IPv6 address first, and its newest IPv4 one last.
         */
        bool older = best != NULL && a->v6 && strcmp(a->name, best->name) == 0;
        if (rank > best_rank || (rank == best_rank && older)) {
            best = a;
            best_rank = rank;
        }
    }
    return best;
}
