/* The part of the kernel's interface for addresses and routes (rtnetlink(7)) that virtual IPs need.
 * Thread: any. Each call opens its own socket, and blocks until the kernel has answered. */
#ifndef SYS_VIRTUAL_IP_RTNETLINK_H
#define SYS_VIRTUAL_IP_RTNETLINK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <linux/if_addr.h>
#include <linux/netlink.h>

#include "tessera/base/err.h"
#include "tessera/base/network.h"

/* The metric of our addresses, and the number of our routing table: "TSRA" in ASCII. An address
 * without a route has no use for its metric, so it can be the mark. Unlike a label it works for
 * IPv6, and unlike IFA_PROTO it works since Linux 4.18. */
enum { RTNL_MARK = 0x54535241 };

/* An address of an interface. */
struct rtnl_address {
    int index;         /* the interface */
    struct network ip; /* with the prefix that it was set with */
    uint32_t life_s;   /* it expires after that time; UINT32_MAX: never */
    bool marked;
    uint8_t flags;   /* for reading: IFA_F_TEMPORARY and the like */
    bool link_scope; /* for setting an IPv4 address: it gets the scope "link", not "host" */
};

enum { RTNL_ATTRIBUTES = 96 };
struct rtnl_message {
    struct nlmsghdr head;
    struct ifaddrmsg body;
    uint8_t attributes[RTNL_ATTRIBUTES];
};

/* Builds the message that sets @a with the mark for a->life_s, or removes it if that is 0. It
 * replaces an address that exists only if a->marked says that this one is ours. @interface is the
 * name of a->index, and is needed only for setting. Pure. */
void rtnl_write(struct rtnl_message *out, const struct rtnl_address *a, const char *interface);
/* Reads a message from the kernel, including its header. Returns false if it is about something
 * else or incomplete. Pure. */
bool rtnl_read(const void *message, size_t size, struct rtnl_address *out);

/* Sends that message. Returns TSR_EFORBIDDEN without the right to do that, and TSR_ENOENT if there
 * is no such interface, or no such address on it. */
int rtnl_change(const struct rtnl_address *a, const char *interface, struct err *err);

/* Sends packets from the address @ip to its network through the interface @index, or ends that if
 * @index is 0. The route is in a table of its own, which a rule selects for this source only. So
 * the machine's other packets keep their routes. */
int rtnl_route_replies(const struct network *ip, int index, struct err *err);
/* Finds out whether somebody else's IPv4 routes lead through the interface. */
int rtnl_has_routes(int index, bool *out, struct err *err);
/* The same for routes through a router, other than the default routes of the main table. */
int rtnl_has_router(int index, bool *out, struct err *err);

/* Calls @each with every address of this machine. Returns TSR_EAGAIN if the addresses changed
 * meanwhile, so that some may be missing. */
typedef void (*rtnl_each_fn)(void *arg, const struct rtnl_address *a);
int rtnl_list(rtnl_each_fn each, void *arg, struct err *err);

/* Another machine on the network of an interface, which the kernel has talked to. */
struct rtnl_neighbour {
    int index; /* the interface */
    struct network ip;
    bool resolved; /* it has answered the kernel's last question */
};
/* As rtnl_read. It is also false for the address of a group. Pure. */
bool rtnl_read_neighbour(const void *message, size_t size, struct rtnl_neighbour *out);
typedef void (*rtnl_neighbour_fn)(void *arg, const struct rtnl_neighbour *n);
int rtnl_list_neighbours(bool v4, rtnl_neighbour_fn each, void *arg, struct err *err);

#endif
