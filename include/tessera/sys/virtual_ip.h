/* A virtual IP is an address that several machines have in turn. The machine that has it now sets
 * it on a network interface for two seconds at a time. So the kernel removes it by itself when the
 * process dies or is stopped.
 *
 * The address carries a mark, and these calls change no address without that mark. It is a network
 * of its own, so that no other address depends on it, and the machine does not choose it as the
 * source of its own connections.
 *
 * The calls block until the kernel has answered, and virtual_ip_probe also waits for neighbours.
 * Thread: a pool's. The simulator implements the same operations differently. */
#ifndef TESSERA_SYS_VIRTUAL_IP_H
#define TESSERA_SYS_VIRTUAL_IP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/base/network.h"

enum {
    VIRTUAL_IP_TEXT = 46,
    VIRTUAL_IP_SOCKET_TEXT = 64,
    VIRTUAL_IPS_MAX = 4,        /* addresses that one process uses at a time */
    VIRTUAL_IP_LIFE_MAX_S = 30, /* an address that lasts longer was not set by these calls */
    /* Requests get so long before a planned move. Clients repeat a SYN after a second. */
    VIRTUAL_IP_GRACE_MS = 800,
    MAC_BYTES = 6,
};

/* Where an address belongs on this machine. */
struct virtual_ip_place {
    int index; /* the interface */
    char interface[16];
    /* The index of the interface that gets the address. That is the loopback interface if the
     * address would otherwise take routes with it when it goes. */
    int carrier;
    bool alone;      /* no other address gives the interface a route to the network */
    bool link_scope; /* ARP on the interface ignores addresses with the scope "host" */
    bool ethernet;   /* neighbours there remember addresses for a while */
    uint8_t mac[MAC_BYTES];
    struct network own; /* the interface's other address in the network; zero if `alone` */
};

/* Both ends of a TCP connection, like "10.0.0.10:9292". */
struct virtual_ip_client {
    char local[VIRTUAL_IP_SOCKET_TEXT], peer[VIRTUAL_IP_SOCKET_TEXT];
};

/* Who gets an address that two hosts want (docs/adr/0004-admin-endpoint-lease.md). The values are
 * sent to other hosts. */
enum virtual_ip_rank {
    VIRTUAL_IP_ONLOOKER = 0, /* it only wants to know where the address is */
    VIRTUAL_IP_LAST_RESORT = 1,
    VIRTUAL_IP_SURVIVOR = 2,
    VIRTUAL_IP_HOLDER = 3,
};

struct virtual_ip_question {
    unsigned times; /* how often to ask; each time it waits 25 ms for an answer */
    uint16_t port;  /* a host with the address accepts TCP connections there; 0: unknown */
    enum virtual_ip_rank rank; /* of the host that asks */
    bool demands;              /* a host that answers shall yield if its rank is lower */
    /* The address is a neighbour's, and this host does not want it. A machine that boots would
     * give up its address if it heard a probe for duplicates (RFC 4862, 5.4.3, and RFC 5227). */
    bool ordinary;
};

struct virtual_ip_net;
struct virtual_ip_ops {
    /* Finds the interface for @ip. That is the one named @interface, or with "" the one that has
     * another address of the same network. Returns TSR_ENOENT if there is none, TSR_ECONFLICT if
     * somebody else has set the address on this machine, TSR_EFORBIDDEN if this process may not set
     * addresses, and TSR_EUNAVAILABLE if the interface has no connection at present. */
    int (*find)(struct virtual_ip_net *net, const struct network *ip, const char *interface,
                struct virtual_ip_place *out, struct err *err);
    /* Asks the neighbours whether one of them has @ip. An answer counts only if that machine
     * confirms it. TSR_EEXIST: @err names it. TSR_ECANCELED: this machine has set @ip, and a higher
     * rank has demanded it since the last call. */
    int (*probe)(struct virtual_ip_net *net, const struct network *ip,
                 const struct virtual_ip_place *place, const struct virtual_ip_question *question,
                 struct err *err);
    /* Sets @ip for @seconds from now, even if these calls have set it before. TSR_ECONFLICT and
     * TSR_EBUSY are as in find. */
    int (*set)(struct virtual_ip_net *net, const struct network *ip,
               const struct virtual_ip_place *place, unsigned seconds, struct err *err);
    /* Tells the neighbours that @ip is here now. */
    void (*announce)(struct virtual_ip_net *net, const struct network *ip,
                     const struct virtual_ip_place *place);
    /* Resets this process's connections at @ip, and removes it wherever it has the mark. Returns 0
     * even if it is set nowhere. */
    int (*drop)(struct virtual_ip_net *net, const struct network *ip, struct err *err);
    /* Only removes @ip. Its connections go on when it is set again, or end with a drop. */
    int (*withdraw)(struct virtual_ip_net *net, const struct network *ip, struct err *err);

    /* The following four are NULL in a network without connections. */
    /* Whether a transfer has been running at a virtual IP for @age_ms. It does not block. */
    bool (*has_transfers)(struct virtual_ip_net *net, uint64_t age_ms);
    /* Prepares a drop: new connections to @ips get no answer until these are set again. Waits until
     * the requests that have begun there lately have ended, for @limit_ms at most. */
    void (*finish)(struct virtual_ip_net *net, const struct network *ips, size_t count,
                   uint64_t limit_ms);
    /* Lists the connections that this process has accepted at its virtual IPs, and returns their
     * number. If there are more than @room, it prefers those whose client is receiving data. */
    size_t (*clients)(struct virtual_ip_net *net, struct virtual_ip_client *out, size_t room);
    /* Makes these clients of an earlier holder send a packet to @ip, which this machine has now.
     * The kernel answers with a reset. Clients of other addresses are skipped. */
    void (*remind)(struct virtual_ip_net *net, const struct network *ip,
                   const struct virtual_ip_client *clients, size_t count);
    /* @ip was dropped and is no virtual IP any more, so connections to it are ordinary ones from
     * now on. It does not block, and may be NULL. */
    void (*forget)(struct virtual_ip_net *net, const struct network *ip);
    /* Lists up to @room machines that this one has talked to on the interface of @ip, and returns
     * their number. Those that answered last time come first. It may be NULL. */
    size_t (*neighbours)(struct virtual_ip_net *net, const struct network *ip,
                         const struct virtual_ip_place *place, struct network *out, size_t room);
};
struct virtual_ip_net {
    const struct virtual_ip_ops *ops;
};

/* This machine's network. */
struct virtual_ip_net *virtual_ip_system(void);

bool virtual_ip_v4(const struct network *ip);
/* "10.0.0.10", without the prefix. */
void virtual_ip_text(const struct network *ip, char out[VIRTUAL_IP_TEXT]);

#endif
