/* The addresses of this machine's network interfaces, and which of them other machines should use.
 * Thread: any. */
#ifndef TESSERA_SYS_INTERFACES_H
#define TESSERA_SYS_INTERFACES_H

#include <stdbool.h>
#include <stddef.h>

enum { INTERFACES_MAX = 64 };

/* How long an address will belong to this machine, from the shortest to the longest. */
enum address_life {
    ADDRESS_TEMPORARY = -3, /* of IPv6's privacy extensions (RFC 8981) */
    ADDRESS_DEPRECATED, /* it is being phased out, is a duplicate, or is marked as a virtual IP */
    ADDRESS_FLOATING,   /* it looks like one that a program such as keepalived has added */
    ADDRESS_LASTING,    /* nothing is known against it */
};

struct interface_address {
    char name[16]; /* of the interface */
    char address[46];
    bool v6;
    bool route; /* the default route goes through this interface */
    enum address_life life;
};

/* Lists addresses that other machines may reach: those of interfaces that are up, without loopback
 * and link-local ones. Returns the count. */
size_t interfaces_list(struct interface_address out[INTERFACES_MAX]);

/* Finds the interface that has @address, or else one on its network, or else that of the default
 * route. @address may have a port, or be a name. @out is "" if there is none. */
void interface_of(const char *address, char out[16]);
/* Whether an interface of this machine has @address, even one that is switched off. That is unknown
 * for a name. */
enum address_owner { ADDRESS_UNKNOWN, ADDRESS_OWN, ADDRESS_FOREIGN };
enum address_owner interfaces_owner(const char *address);
/* False: the interface is gone, is switched off, or has no carrier. */
bool interface_has_link(const char *name);
/* A setting in net.ipv4.conf for which the higher of `all` and the interface's own value counts. */
int interface_ipv4_setting(const char *name, const char *setting);
/* Whether a strict rp_filter drops what arrives there from other IPv4 networks, because the replies
 * would take the default route through another interface. */
bool interface_drops_routed(const char *name);

/* Whether the interface belongs to guests of this machine: bridges and taps of hypervisors,
 * networks of containers. Other machines cannot reach them, and every machine has the same
 * addresses there. */
bool interface_for_guests(const char *name);

/* Chooses the address at which others reach this machine. It is @kept while the machine still has
 * that address (NULL: there is none). Otherwise it is one that lasts, IPv4 before
 * IPv6, on the interface with the default route, and then that interface's oldest. NULL: there are
 * only addresses for guests. Pure. */
const struct interface_address *interfaces_choose(const struct interface_address *list,
                                                  size_t count, const char *kept);

#endif
