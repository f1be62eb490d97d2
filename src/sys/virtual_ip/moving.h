/* TCP connections that were accepted at a virtual IP. They cannot follow the address to another
 * machine, and a client that only receives would never notice that. So they are reset when the
 * address has gone for good, and the kernel resets them when the process is killed.
 *
 * Before a planned move, the listeners ignore new connections, and recent requests may finish.
 *
 * A stopped process can do neither. Its kernel keeps sending from the expired address, and the
 * client's answer reaches the next holder, whose kernel resets a connection that it does not know.
 * If the previous holder can send nothing at all, the next one provokes that answer itself.
 *
 * Thread: any. */
#ifndef SYS_VIRTUAL_IP_MOVING_H
#define SYS_VIRTUAL_IP_MOVING_H

#include <stdatomic.h>

#include "tessera/base/list.h"
#include "tessera/sys/virtual_ip.h"

/* A part of each connection, which starts as zeros. */
struct moving_socket {
    struct moving_address *address; /* NULL: its address does not move */
    struct list link;
    int fd;
    atomic_uint_fast64_t a_awaited_ms; /* a planned move waits for it until then */
    struct transfer_entry *transfer;   /* of its last request; NULL: that was none */
};

/* A part of each listener. */
struct moving_listener {
    struct list link;
    int fd;
};

void moving_listens(struct moving_listener *l, int fd);
void moving_listener_closes(struct moving_listener *l);

/* The listener has accepted @fd. */
void moving_accepted(struct moving_socket *s, int fd);
/* The socket is about to be closed. The kernel still sends what was written to it. */
void moving_closes(struct moving_socket *s);

/* This process is about to set @ip. */
void moving_arrives(const struct network *ip);
/* Resets the connections at @ip, and those that are accepted there until it arrives again. */
void moving_leaves(const struct network *ip);
/* Somebody else has set @ip on this machine, so new connections there are ordinary ones. */
void moving_stays(const struct network *ip);

/* See finish, clients and remind in struct virtual_ip_ops. */
void moving_finish(const struct network *ips, size_t count, uint64_t limit_ms);
size_t moving_clients(struct virtual_ip_client *out, size_t room);
void moving_remind(const struct network *ip, const struct virtual_ip_client *clients, size_t count);

/* For firewall.c: sends a SYN, and returns whether the packet filter has refused it. Both ends are
 * "ip:port". */
bool moving_syn_is_filtered(const char *from, const char *to);

/* For arrivals.c. The first returns the port of a TCP socket, and 0 for any other. */
unsigned moving_local_end(int fd, uint8_t address_out[NETWORK_ADDRESS]);
bool moving_is_here(const uint8_t address[NETWORK_ADDRESS]);
bool moving_has_full_queue(unsigned port); /* the accept queue of any listener there */

/* For transfers.c. */
uint64_t moving_now_ms(void);
struct network moving_network(const struct moving_address *a);
void moving_shut_out(bool shut);
bool moving_any_awaited(void);

/* transfers.c: the socket's request was answered; another one begins; the socket is closed. */
void transfers_replied(struct moving_socket *s);
void transfers_forget(struct moving_socket *s);
void transfers_closes(struct moving_socket *s);
void transfers_reset(void); /* the virtual IP is gone */
bool transfers_diverting(void);
/* False if the other end is on this machine, and so proves nothing about the network. */
struct tcp_info;
bool transfers_remote_info(int fd, struct tcp_info *out);

#endif
