/* Builds and reads messages about addresses, routes and neighbours, and exchanges them with the
 * kernel. */
#include "sys/virtual_ip/rtnetlink.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "tessera/sys/virtual_ip.h"

enum {
    V4_AT = 12,
    V4_BITS_BEFORE = 96,
    ANSWER_BYTES = 32 * 1024,
    ANSWER_S = 5,
    LABEL_BYTES = 16,
    RULE_PRIORITY = 32765, /* after the operator's rules, and right before the main table */
};

/* --- messages ------------------------------------------------------------------------------- */

/* @message begins with its header, and has room for the attribute. */
static void attribute_add(void *message, uint16_t type, const void *data, size_t size)
{
    struct nlmsghdr *head = message;
    struct rtattr a = {.rta_len = (uint16_t)RTA_LENGTH(size), .rta_type = type};
    uint8_t *end = (uint8_t *)message + head->nlmsg_len;
    memcpy(end, &a, sizeof(a));
    memcpy(end + RTA_LENGTH(0), data, size);
    head->nlmsg_len += (uint32_t)RTA_SPACE(size);
}

static void number_add(void *message, uint16_t type, uint32_t number)
{
    attribute_add(message, type, &number, sizeof(number));
}

static void address_add(void *message, uint16_t type, const struct network *ip)
{
    size_t skip = virtual_ip_v4(ip) ? V4_AT : 0;
    attribute_add(message, type, ip->bytes + skip, NETWORK_ADDRESS - skip);
}

static uint8_t prefix_of(const struct network *ip)
{
    return (uint8_t)(ip->bits - (virtual_ip_v4(ip) ? V4_BITS_BEFORE : 0));
}

static struct nlmsghdr head_of(size_t body_size, int type, int flags)
{
    return (struct nlmsghdr){.nlmsg_len = (uint32_t)NLMSG_LENGTH(body_size),
                             .nlmsg_type = (uint16_t)type,
                             .nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags)};
}

/* The machine must open no connections from the address, because they would break when it moves.
 * IPv4 never chooses an address with the scope "host" for another machine, and IPv6 chooses one
 * that is not preferred only if it has no other. Both still answer from it. */
void rtnl_write(struct rtnl_message *out, const struct rtnl_address *a, const char *interface)
{
    bool v4 = virtual_ip_v4(&a->ip), sets = a->life_s > 0;
    int how = !sets ? 0 : NLM_F_CREATE | (a->marked ? NLM_F_REPLACE : NLM_F_EXCL);
    *out = (struct rtnl_message){
        .head = head_of(sizeof(out->body), sets ? RTM_NEWADDR : RTM_DELADDR, NLM_F_ACK | how),
        .body = {.ifa_family = v4 ? AF_INET : AF_INET6,
                 .ifa_prefixlen = prefix_of(&a->ip),
                 .ifa_scope = !v4             ? RT_SCOPE_UNIVERSE
                              : a->link_scope ? RT_SCOPE_LINK
                                              : RT_SCOPE_HOST,
                 .ifa_index = (uint32_t)a->index}};
    address_add(out, IFA_LOCAL, &a->ip);
    address_add(out, IFA_ADDRESS, &a->ip);
    if (!sets) {
        return;
    }
    struct ifa_cacheinfo life = {.ifa_valid = a->life_s, .ifa_prefered = v4 ? a->life_s : 0};
    attribute_add(out, IFA_CACHEINFO, &life, sizeof(life));
    number_add(out, IFA_RT_PRIORITY, RTNL_MARK);
    if (v4) {
        /* The kernel lists this scope first. Without a label, programs that ask for "the" address
         * of the interface would get this one. */
        char label[LABEL_BYTES];
        (void)snprintf(label, sizeof(label), "%.11s:vip", interface);
        attribute_add(out, IFA_LABEL, label, strlen(label) + 1);
    } else { /* the kernel's own check for duplicates takes a second */
        number_add(out, IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
    }
}

struct attributes {
    const uint8_t *message;
    size_t size, pos;
    bool broken;
    /* the present one */
    uint16_t type;
    const uint8_t *data;
    size_t data_size;
};

static bool attribute_next(struct attributes *all)
{
    struct rtattr a;
    if (all->pos + sizeof(a) > all->size) {
        return false;
    }
    memcpy(&a, all->message + all->pos, sizeof(a));
    all->broken = a.rta_len < sizeof(a) || a.rta_len > all->size - all->pos;
    if (all->broken) {
        return false;
    }
    all->type = a.rta_type;
    all->data = all->message + all->pos + RTA_LENGTH(0);
    all->data_size = a.rta_len - RTA_LENGTH(0);
    all->pos += RTA_ALIGN(a.rta_len);
    return true;
}

static uint32_t attribute_number(const struct attributes *a)
{
    uint32_t number = 0;
    if (a->data_size == sizeof(number)) {
        memcpy(&number, a->data, sizeof(number));
    }
    return number;
}

/* IFA_LOCAL is the address itself. On a point-to-point link, IFA_ADDRESS is the address of the
 * other end. IPv6 has only IFA_ADDRESS. */
static void take_attribute(const struct attributes *a, struct rtnl_address *out,
                           size_t address_size, int *found)
{
    if ((a->type == IFA_LOCAL || (a->type == IFA_ADDRESS && *found != IFA_LOCAL)) &&
        a->data_size == address_size) {
        memcpy(out->ip.bytes + NETWORK_ADDRESS - address_size, a->data, address_size);
        *found = a->type;
    } else if (a->type == IFA_CACHEINFO && a->data_size >= sizeof(struct ifa_cacheinfo)) {
        struct ifa_cacheinfo life;
        memcpy(&life, a->data, sizeof(life));
        out->life_s = life.ifa_valid;
    } else if (a->type == IFA_RT_PRIORITY) {
        out->marked = attribute_number(a) == RTNL_MARK;
    }
}

bool rtnl_read(const void *message, size_t size, struct rtnl_address *out)
{
    const uint8_t *at = message;
    struct nlmsghdr head;
    struct ifaddrmsg body;
    size_t pos = NLMSG_LENGTH(sizeof(body));
    int found = IFA_UNSPEC;
    if (size < pos) {
        return false;
    }
    memcpy(&head, at, sizeof(head));
    memcpy(&body, at + NLMSG_HDRLEN, sizeof(body));
    bool v4 = body.ifa_family == AF_INET;
    if (head.nlmsg_type != RTM_NEWADDR || (!v4 && body.ifa_family != AF_INET6)) {
        return false;
    }
    *out = (struct rtnl_address){
        .index = (int)body.ifa_index, .life_s = UINT32_MAX, .flags = body.ifa_flags};
    out->ip.bits = body.ifa_prefixlen + (v4 ? V4_BITS_BEFORE : 0u);
    if (v4) {
        out->ip.bytes[10] = out->ip.bytes[11] = 0xff;
    }
    struct attributes all = {
        .message = at, .size = head.nlmsg_len < size ? head.nlmsg_len : size, .pos = pos};
    while (attribute_next(&all)) {
        take_attribute(&all, out, v4 ? NETWORK_ADDRESS - V4_AT : NETWORK_ADDRESS, &found);
    }
    return !all.broken && found != IFA_UNSPEC;
}

bool rtnl_read_neighbour(const void *message, size_t size, struct rtnl_neighbour *out)
{
    struct nlmsghdr head;
    struct ndmsg body;
    size_t pos = NLMSG_LENGTH(sizeof(body));
    if (size < pos) {
        return false;
    }
    memcpy(&head, message, sizeof(head));
    memcpy(&body, (const uint8_t *)message + NLMSG_HDRLEN, sizeof(body));
    bool v4 = body.ndm_family == AF_INET, found = false;
    if (head.nlmsg_type != RTM_NEWNEIGH || (!v4 && body.ndm_family != AF_INET6) ||
        body.ndm_type != RTN_UNICAST) {
        return false;
    }
    *out = (struct rtnl_neighbour){.index = body.ndm_ifindex, .ip.bits = NETWORK_ADDRESS * 8};
    out->ip.bytes[10] = out->ip.bytes[11] = v4 ? 0xff : 0;
    size_t skip = v4 ? V4_AT : 0;
    struct attributes all = {
        .message = message, .size = head.nlmsg_len < size ? head.nlmsg_len : size, .pos = pos};
    while (attribute_next(&all)) {
        if (all.type == NDA_DST && all.data_size == NETWORK_ADDRESS - skip) {
            memcpy(out->ip.bytes + skip, all.data, all.data_size);
            found = true;
        }
        out->resolved = out->resolved || all.type == NDA_LLADDR;
    }
    return !all.broken && found;
}

/* --- the exchange --------------------------------------------------------------------------- */

static int failed(int errnum, const char *what, struct err *err)
{
    int rv = errnum == EPERM || errnum == EACCES           ? TSR_EFORBIDDEN
             : errnum == ENODEV || errnum == EADDRNOTAVAIL ? TSR_ENOENT
                                                           : err_from_errno(errnum);
    return err_set(err, rv, "%s: %s", what, strerror(errnum));
}

static int channel_open(int *fd_out, struct err *err)
{
    struct timeval wait = {.tv_sec = ANSWER_S};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0) {
        return failed(errno, "the kernel's network interface cannot be opened", err);
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof(wait));
    *fd_out = fd;
    return 0;
}

/* A socket with a time-out returns EINTR to the thread of a loop that uses io_uring, without any
 * signal. */
static ssize_t receive(int fd, void *out, size_t room)
{
    ssize_t size;
    do {
        size = recv(fd, out, room, 0);
    } while (size < 0 && errno == EINTR);
    return size;
}

static int kernel_error(const uint8_t *message, size_t size)
{
    struct nlmsgerr e;
    if (size < NLMSG_LENGTH(sizeof(e.error))) {
        return EPROTO;
    }
    memcpy(&e.error, message + NLMSG_HDRLEN, sizeof(e.error));
    return -e.error;
}

/* @message begins with its header. The kernel's answer @fine counts as success. */
static int request(const void *message, int fine, const char *what, struct err *err)
{
    const struct nlmsghdr *head = message;
    uint8_t answer[1024];
    int fd = -1;
    int rv = channel_open(&fd, err);
    if (rv != 0) {
        return rv;
    }
    ssize_t size = send(fd, message, head->nlmsg_len, 0);
    size = size >= 0 ? receive(fd, answer, sizeof(answer)) : size;
    int errnum = size < 0 ? errno : kernel_error(answer, (size_t)size);
    (void)close(fd);
    return errnum == 0 || errnum == fine ? 0 : failed(errnum, what, err);
}

typedef void (*message_fn)(void *arg, const uint8_t *message, size_t size);

/* Reads one part of the list. Returns 1 if there is more, 0 at the end, or a negative code. */
static int list_piece(const uint8_t *piece, size_t size, message_fn each, void *arg)
{
    struct nlmsghdr head;
    int rv = 1;
    for (size_t pos = 0; pos + sizeof(head) <= size; pos += NLMSG_ALIGN(head.nlmsg_len)) {
        memcpy(&head, piece + pos, sizeof(head));
        if (head.nlmsg_len < sizeof(head) || head.nlmsg_len > size - pos) {
            return TSR_EPROTO;
        }
        if (head.nlmsg_type == NLMSG_ERROR) {
            return err_from_errno(kernel_error(piece + pos, head.nlmsg_len));
        }
        if ((head.nlmsg_flags & NLM_F_DUMP_INTR) != 0) {
            return TSR_EAGAIN;
        }
        if (head.nlmsg_type == NLMSG_DONE) {
            rv = 0;
        } else {
            each(arg, piece + pos, head.nlmsg_len);
        }
    }
    return rv;
}

static int list(const void *question, message_fn each, void *arg, const char *what, struct err *err)
{
    _Alignas(struct nlmsghdr) uint8_t piece[ANSWER_BYTES];
    const struct nlmsghdr *head = question;
    int fd = -1, on = 1;
    int rv = channel_open(&fd, err);
    if (rv != 0) {
        return rv;
    }
    /* The kernel then applies the question's filter, since Linux 4.20. */
    (void)setsockopt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof(on));
    ssize_t size = send(fd, question, head->nlmsg_len, 0);
    for (rv = 1; size >= 0 && rv == 1;) {
        size = receive(fd, piece, sizeof(piece));
        rv = size > 0 ? list_piece(piece, (size_t)size, each, arg) : rv;
    }
    int errnum = errno;
    (void)close(fd);
    if (size < 0) {
        return failed(errnum, what, err);
    }
    return rv == 0 ? 0 : err_set(err, rv, "%s", what);
}

/* --- addresses ------------------------------------------------------------------------------ */

int rtnl_change(const struct rtnl_address *a, const char *interface, struct err *err)
{
    struct rtnl_message m;
    rtnl_write(&m, a, interface);
    return request(
        &m, 0, a->life_s > 0 ? "the address cannot be set" : "the address cannot be removed", err);
}

struct address_reader {
    rtnl_each_fn each;
    void *arg;
};

static void address_listed(void *arg, const uint8_t *message, size_t size)
{
    const struct address_reader *reader = arg;
    struct rtnl_address a;
    if (rtnl_read(message, size, &a)) {
        reader->each(reader->arg, &a);
    }
}

int rtnl_list(rtnl_each_fn each, void *arg, struct err *err)
{
    struct rtnl_message m = {.head = head_of(sizeof(m.body), RTM_GETADDR, NLM_F_DUMP)};
    struct address_reader reader = {.each = each, .arg = arg};
    return list(&m, address_listed, &reader, "the machine's addresses cannot be listed", err);
}

/* --- neighbours ----------------------------------------------------------------------------- */

struct neighbour_reader {
    rtnl_neighbour_fn each;
    void *arg;
};

static void neighbour_listed(void *arg, const uint8_t *message, size_t size)
{
    const struct neighbour_reader *reader = arg;
    struct rtnl_neighbour n;
    if (rtnl_read_neighbour(message, size, &n)) {
        reader->each(reader->arg, &n);
    }
}

int rtnl_list_neighbours(bool v4, rtnl_neighbour_fn each, void *arg, struct err *err)
{
    struct {
        struct nlmsghdr head;
        struct ndmsg body;
    } m = {head_of(sizeof(m.body), RTM_GETNEIGH, NLM_F_DUMP),
           {.ndm_family = v4 ? AF_INET : AF_INET6}};
    struct neighbour_reader reader = {.each = each, .arg = arg};
    return list(&m, neighbour_listed, &reader, "the machine's neighbours cannot be listed", err);
}

/* --- routes --------------------------------------------------------------------------------- */

struct route_message {
    struct nlmsghdr head;
    union {
        struct rtmsg route;
        struct fib_rule_hdr rule;
    } body;
    uint8_t attributes[RTNL_ATTRIBUTES];
};

static int route_change(const struct network *ip, int index, struct err *err)
{
    bool v4 = virtual_ip_v4(ip);
    struct network net = *ip;
    struct route_message m = {.head = index != 0 ? head_of(sizeof(m.body), RTM_NEWROUTE,
                                                           NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE)
                                                 : head_of(sizeof(m.body), RTM_DELROUTE, NLM_F_ACK),
                              .body.route = {.rtm_family = v4 ? AF_INET : AF_INET6,
                                             .rtm_dst_len = prefix_of(ip),
                                             .rtm_protocol = RTPROT_STATIC,
                                             .rtm_scope = v4 ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE,
                                             .rtm_type = RTN_UNICAST}};
    for (unsigned bit = net.bits; bit < NETWORK_ADDRESS * 8; bit++) {
        net.bytes[bit / 8] &= (uint8_t)(~(0x80u >> bit % 8));
    }
    address_add(&m, RTA_DST, &net);
    number_add(&m, RTA_TABLE, RTNL_MARK);
    if (index != 0) {
        number_add(&m, RTA_OIF, (uint32_t)index);
    }
    return request(&m, ESRCH, "the route to its network cannot be changed", err);
}

static int rule_change(const struct network *ip, bool adds, struct err *err)
{
    bool v4 = virtual_ip_v4(ip);
    struct route_message m = {
        .head = adds ? head_of(sizeof(m.body), RTM_NEWRULE, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL)
                     : head_of(sizeof(m.body), RTM_DELRULE, NLM_F_ACK),
        .body.rule = {
            .family = v4 ? AF_INET : AF_INET6, .src_len = v4 ? 32 : 128, .action = FR_ACT_TO_TBL}};
    address_add(&m, FRA_SRC, ip);
    number_add(&m, FRA_TABLE, RTNL_MARK);
    number_add(&m, FRA_PRIORITY, RULE_PRIORITY);
    return request(&m, adds ? EEXIST : ENOENT, "its routing rule cannot be changed", err);
}

int rtnl_route_replies(const struct network *ip, int index, struct err *err)
{
    int rv = index != 0 ? rule_change(ip, true, err) : 0;
    rv = rv == 0 ? route_change(ip, index, err) : rv;
    return rv == 0 && index == 0 ? rule_change(ip, false, err) : rv;
}

struct route_search {
    uint32_t index;
    bool found, has_router;
};

/* A route with several next hops names no single interface, and is left to the kernel's filter. */
static void route_listed(void *arg, const uint8_t *message, size_t size)
{
    struct route_search *search = arg;
    struct attributes a = {
        .message = message, .size = size, .pos = NLMSG_LENGTH(sizeof(struct rtmsg))};
    bool counts = true, routed = false, ordinary = true;
    while (counts && attribute_next(&a)) {
        uint32_t number = attribute_number(&a);
        counts = a.type == RTA_TABLE ? number != RTNL_MARK && number != RT_TABLE_LOCAL
                                     : a.type != RTA_OIF || number == search->index;
        routed = routed || a.type == RTA_GATEWAY || a.type == RTA_VIA || a.type == RTA_MULTIPATH;
        ordinary = ordinary && a.type != RTA_DST && a.type != RTA_MULTIPATH &&
                   (a.type != RTA_TABLE || number == RT_TABLE_MAIN);
    }
    search->found = search->found || counts;
    search->has_router = search->has_router || (counts && routed && !ordinary);
}

static int search_routes(struct route_search *search, struct err *err)
{
    struct route_message m = {.head = head_of(sizeof(m.body), RTM_GETROUTE, NLM_F_DUMP),
                              .body.route.rtm_family = AF_INET};
    number_add(&m, RTA_OIF, search->index);
    return list(&m, route_listed, search, "the machine's routes cannot be listed", err);
}

int rtnl_has_routes(int index, bool *out, struct err *err)
{
    struct route_search search = {.index = (uint32_t)index};
    int rv = search_routes(&search, err);
    *out = search.found;
    return rv;
}

int rtnl_has_router(int index, bool *out, struct err *err)
{
    struct route_search search = {.index = (uint32_t)index};
    int rv = search_routes(&search, err);
    *out = search.has_router;
    return rv;
}
