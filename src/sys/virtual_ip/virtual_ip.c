#include "tessera/sys/virtual_ip.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/capability.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "sys/virtual_ip/ethernet.h"
#include "sys/virtual_ip/moving.h"
#include "sys/virtual_ip/rtnetlink.h"
#include "tessera/base/str.h"
#include "tessera/sys/interfaces.h"
#include "tessera/sys/transfers.h"

enum {
    V4_AT = 12,
    ALL_BITS = 128,
    TRIES = 5,
    LOOPBACK = 1, /* its index in every network namespace */
};

bool virtual_ip_v4(const struct network *ip)
{
    static const uint8_t mapped[V4_AT] = {[10] = 0xff, [11] = 0xff};
    return memcmp(ip->bytes, mapped, V4_AT) == 0;
}

void virtual_ip_text(const struct network *ip, char out[VIRTUAL_IP_TEXT])
{
    bool v4 = virtual_ip_v4(ip);
    if (inet_ntop(v4 ? AF_INET : AF_INET6, ip->bytes + (v4 ? V4_AT : 0), out, VIRTUAL_IP_TEXT) ==
        NULL) {
        out[0] = '\0';
    }
}

/* --- the machine's addresses ---------------------------------------------------------------- */

struct scan {
    const struct network *ip;
    int only;           /* the interface to use; 0: any */
    int neighbour;      /* an interface that has another address of the same network */
    struct network own; /* that address */
    bool has_v4;        /* the interface to use has another IPv4 address */
    /* the address itself, as we and as somebody else set it; index 0: it is not there */
    struct rtnl_address ours, foreign;
};

/* IPv6 keeps the mark when somebody replaces our address, but then it has another lifetime. */
static bool is_ours(const struct rtnl_address *a)
{
    return a->marked && a->ip.bits == ALL_BITS && a->life_s <= VIRTUAL_IP_LIFE_MAX_S;
}

static void scan_address(void *arg, const struct rtnl_address *a)
{
    struct scan *s = arg;
    if (memcmp(a->ip.bytes, s->ip->bytes, NETWORK_ADDRESS) == 0) {
        *(is_ours(a) ? &s->ours : &s->foreign) = *a;
    } else if (!is_ours(a) && (s->only == 0 || s->only == a->index)) {
        s->has_v4 = s->has_v4 || virtual_ip_v4(&a->ip);
        if (s->neighbour == 0 && network_has(s->ip, a->ip.bytes)) {
            s->neighbour = a->index;
            s->own = a->ip;
        }
    }
}

static int scan_all(const struct network *ip, int only, struct scan *out, struct err *err)
{
    int rv = TSR_EAGAIN;
    for (int i = 0; i < TRIES && rv == TSR_EAGAIN; i++) {
        *out = (struct scan){.ip = ip, .only = only};
        rv = rtnl_list(scan_address, out, err);
    }
    return rv;
}

/* The same, but it fails if somebody else has set the address. */
static int scan_free(const struct network *ip, int only, struct scan *out, struct err *err)
{
    char name[IF_NAMESIZE] = "?";
    int rv = scan_all(ip, only, out, err);
    if (rv != 0 || out->foreign.index == 0) {
        return rv;
    }
    moving_stays(ip);
    (void)if_indextoname((unsigned)out->foreign.index, name);
    return err_set(err, TSR_ECONFLICT,
                   "it is this host's own address, on interface %s: Tessera did not set it, and "
                   "leaves it alone",
                   name);
}

/* --- finding -------------------------------------------------------------------------------- */

static int check_right(struct err *err)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = {{0}};
    uint32_t wanted = 1u << CAP_NET_ADMIN | 1u << CAP_NET_RAW;
    if (syscall(SYS_capget, &head, data) == 0 && (data[0].effective & wanted) == wanted) {
        return 0;
    }
    return err_set(err, TSR_EFORBIDDEN,
                   "tesserad may not set addresses, because it lacks CAP_NET_ADMIN or CAP_NET_RAW: "
                   "run `tessera host allow-virtual-ip` as root on that host");
}

static int read_interface(struct virtual_ip_place *place, struct err *err)
{
    struct ifreq r = {0};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    fd = fd >= 0 ? fd : socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    (void)str_copy(r.ifr_name, sizeof(r.ifr_name), place->interface);
    bool known = fd >= 0 && ioctl(fd, SIOCGIFFLAGS, &r) == 0;
    int errnum = errno;
    bool connected = known && (r.ifr_flags & IFF_UP) != 0 && (r.ifr_flags & IFF_RUNNING) != 0;
    if (connected && ioctl(fd, SIOCGIFHWADDR, &r) == 0) {
        place->ethernet = r.ifr_hwaddr.sa_family == ARPHRD_ETHER;
        memcpy(place->mac, r.ifr_hwaddr.sa_data, MAC_BYTES);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    if (!known) {
        return err_set(err, TSR_ENOENT, "interface %s: %s", place->interface, strerror(errnum));
    }
    return connected ? 0
                     : err_set(err, TSR_EUNAVAILABLE, "interface %s is down or has no link",
                               place->interface);
}

static int no_interface(const struct network *ip, struct err *err)
{
    char text[VIRTUAL_IP_TEXT];
    virtual_ip_text(ip, text);
    return err_set(err, TSR_ENOENT,
                   "no network interface has another address in the network of %s/%u: correct "
                   "the address or its prefix, or set virtual_ip_interface, on a witness to none",
                   text, ip->bits - (virtual_ip_v4(ip) ? ALL_BITS - 32u : 0));
}

/* For which addresses ARP answers on an interface. These are values of the setting arp_ignore. */
enum { ARP_ANY = 0, ARP_SAME_NETWORK = 2, ARP_NOT_HOST_SCOPE = 3 };

/* When the last IPv4 address of an interface goes, the kernel deletes all routes through it. If
 * ours would be that address and there are such routes, the loopback interface gets it instead. */
static int place_v4(const struct scan *s, struct virtual_ip_place *place, struct err *err)
{
    int arp = place->ethernet ? interface_ipv4_setting(place->interface, "arp_ignore") : ARP_ANY;
    bool routes = s->ours.index == LOOPBACK; /* it stays there until it goes */
    int rv = routes || s->has_v4 || s->ours.index == place->index
                 ? 0
                 : rtnl_has_routes(place->index, &routes, err);
    place->carrier = routes ? LOOPBACK : place->index;
    place->link_scope = arp == ARP_NOT_HOST_SCOPE;
    bool heard = arp == ARP_ANY || arp == ARP_NOT_HOST_SCOPE ||
                 (!routes && (arp != ARP_SAME_NETWORK || !place->alone));
    if (rv == 0 && !heard) {
        return err_set(err, TSR_EUNAVAILABLE,
                       "interface %s would not answer ARP for it: give the interface an address of "
                       "its own in that network, or set arp_ignore to 0",
                       place->interface);
    }
    return rv;
}

static int system_find(struct virtual_ip_net *net, const struct network *ip, const char *interface,
                       struct virtual_ip_place *out, struct err *err)
{
    struct scan s;
    struct virtual_ip_place place = {0};
    int only = interface[0] != '\0' ? (int)if_nametoindex(interface) : 0;
    (void)net;
    if (interface[0] != '\0' && only == 0) {
        return err_set(err, TSR_ENOENT, "there is no network interface named %.40s", interface);
    }
    int rv = scan_free(ip, only, &s, err);
    if (rv != 0) {
        return rv;
    }
    /* The address stays on its interface while the host's own one is away, as DHCP may cause. */
    place.index = only != 0 ? only : s.neighbour != 0 ? s.neighbour : s.ours.index;
    place.alone = s.neighbour == 0;
    place.own = s.own;
    if (place.index == 0 || if_indextoname((unsigned)place.index, place.interface) == NULL) {
        return no_interface(ip, err);
    }
    rv = check_right(err);
    rv = rv != 0 ? rv : read_interface(&place, err);
    place.carrier = place.index;
    rv = rv == 0 && virtual_ip_v4(ip) ? place_v4(&s, &place, err) : rv;
    *out = place;
    return rv;
}

/* --- the others ----------------------------------------------------------------------------- */

static int system_probe(struct virtual_ip_net *net, const struct network *ip,
                        const struct virtual_ip_place *place,
                        const struct virtual_ip_question *question, struct err *err)
{
    struct scan s;
    (void)net;
    if (!place->ethernet) {
        return 0;
    }
    bool here =
        scan_all(ip, 0, &s, NULL) == 0 && s.ours.index != 0 && s.ours.index == place->carrier;
    return ethernet_probe(ip, place, question, here, err);
}

/* With the network's prefix, the address could become the primary one of that network, and the
 * kernel would delete the host's own address together with it. */
static int system_set(struct virtual_ip_net *net, const struct network *ip,
                      const struct virtual_ip_place *place, unsigned seconds, struct err *err)
{
    struct rtnl_address a = {.index = place->carrier, .ip = *ip, .life_s = seconds};
    struct scan s;
    (void)net;
    int rv = scan_free(ip, 0, &s, err);
    rv = rv == 0 && place->alone ? rtnl_route_replies(ip, place->index, err) : rv;
    if (rv != 0) {
        return rv;
    }
    a.ip.bits = ALL_BITS;
    a.link_scope = place->link_scope;
    a.marked = s.ours.index == a.index;
    moving_arrives(ip);
    return rtnl_change(&a, a.index == LOOPBACK ? "lo" : place->interface, err);
}

static void system_announce(struct virtual_ip_net *net, const struct network *ip,
                            const struct virtual_ip_place *place)
{
    (void)net;
    if (place->ethernet) { /* the caller repeats it */
        (void)ethernet_announce(ip, place);
    }
}

static int system_withdraw(struct virtual_ip_net *net, const struct network *ip, struct err *err)
{
    struct scan s;
    (void)net;
    int rv = scan_all(ip, 0, &s, err);
    for (int i = 0; i < TRIES && rv == 0 && s.ours.index != 0; i++) {
        s.ours.life_s = 0;
        rv = rtnl_change(&s.ours, NULL, err);
        if (rv == 0 || rv == TSR_ENOENT) { /* it may have expired just now */
            rv = scan_all(ip, 0, &s, err);
        }
    }
    return rv;
}

static int system_drop(struct virtual_ip_net *net, const struct network *ip, struct err *err)
{
    struct scan s;
    if (scan_all(ip, 0, &s, NULL) == 0 && s.foreign.index != 0) {
        moving_stays(ip);
    } else {
        moving_leaves(ip);
    }
    int rv = system_withdraw(net, ip, err);
    (void)rtnl_route_replies(ip, 0, NULL); /* the resets were the last packets on that route */
    return rv;
}

static bool system_has_transfers(struct virtual_ip_net *net, uint64_t age_ms)
{
    struct transfer oldest;
    (void)net;
    return transfers_list(true, &oldest, 1) > 0 && oldest.age_ms >= age_ms;
}

static void system_finish(struct virtual_ip_net *net, const struct network *ips, size_t count,
                          uint64_t limit_ms)
{
    (void)net;
    moving_finish(ips, count, limit_ms);
}

static size_t system_clients(struct virtual_ip_net *net, struct virtual_ip_client *out, size_t room)
{
    (void)net;
    return moving_clients(out, room);
}

static void system_remind(struct virtual_ip_net *net, const struct network *ip,
                          const struct virtual_ip_client *clients, size_t count)
{
    (void)net;
    moving_remind(ip, clients, count);
}

static void system_forget(struct virtual_ip_net *net, const struct network *ip)
{
    (void)net;
    moving_stays(ip);
}

struct neighbour_search {
    int index;
    bool resolved; /* the kind that this pass collects */
    struct network *out;
    size_t count, room;
};

static void take_neighbour(void *arg, const struct rtnl_neighbour *n)
{
    struct neighbour_search *s = arg;
    if (n->index == s->index && n->resolved == s->resolved && s->count < s->room) {
        s->out[s->count++] = n->ip;
    }
}

static size_t system_neighbours(struct virtual_ip_net *net, const struct network *ip,
                                const struct virtual_ip_place *place, struct network *out,
                                size_t room)
{
    struct neighbour_search s = {.index = place->index, .resolved = true, .out = out, .room = room};
    (void)net;
    (void)rtnl_list_neighbours(virtual_ip_v4(ip), take_neighbour, &s, NULL); /* a part will do */
    s.resolved = false;
    (void)rtnl_list_neighbours(virtual_ip_v4(ip), take_neighbour, &s, NULL);
    return s.count;
}

struct virtual_ip_net *virtual_ip_system(void)
{
    static const struct virtual_ip_ops ops = {.find = system_find,
                                              .probe = system_probe,
                                              .set = system_set,
                                              .announce = system_announce,
                                              .drop = system_drop,
                                              .withdraw = system_withdraw,
                                              .has_transfers = system_has_transfers,
                                              .finish = system_finish,
                                              .clients = system_clients,
                                              .remind = system_remind,
                                              .forget = system_forget,
                                              .neighbours = system_neighbours};
    static struct virtual_ip_net net = {.ops = &ops};
    return &net;
}
