/* How clients find the admin endpoint. It can have a virtual IP, which its holder sets on a network
 * interface. It can also have a program of the operator, which moves a cloud's floating IP or
 * changes a DNS name.
 *
 * The lease says which host has the role (docs/adr/0004-admin-endpoint-lease.md), and the address
 * follows it. The holder sets the address for two seconds at a time, and only after a renewal that
 * was answered within half a second. So the address has expired before another host may get the
 * role, whatever happens to this process.
 *
 * Order of calls: endpoint_new → cluster_new (cluster_options.endpoint) → cluster_close →
 * endpoint_close. Thread: the control loop. */
#ifndef TESSERA_CLUSTER_ENDPOINT_H
#define TESSERA_CLUSTER_ENDPOINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/json.h"
#include "tessera/sys/loop.h"
#include "tessera/sys/virtual_ip.h"

enum { ENDPOINT_IPS = 4 };

struct endpoint;
struct endpoint_options {
    struct loop *loop;
    struct pool *pool; /* has one thread, for the calls that set addresses */
    struct virtual_ip_net *net;
    struct network ips[ENDPOINT_IPS];
    size_t ip_count;
    const char *interface; /* "": the network determines it */
    /* this host does not have that network, and leaves the address to others */
    bool never;
    /* how long a planned stop waits for transfers; a reload changes it. NULL: not at all */
    const int64_t *drain_timeout_ms;
    const char *url;                               /* the URL of the virtual IP; "" without one */
    const char *hook;                              /* the operator's program; "": none */
    struct pool *hook_pool;                        /* has one thread; NULL without a program */
    const char *host_name, *host_url, *cluster_id; /* the program gets these */
};
/* All texts are borrowed. Returns TSR_ENOMEM if there is no memory. */
int endpoint_new(const struct endpoint_options *options, struct endpoint **out);
/* Takes ips, interface, never and url from @options. If they differ, a holder gives the old
 * addresses up, and then takes the new ones. */
void endpoint_reconfigure(struct endpoint *e, const struct endpoint_options *options);
/* Removes the address, and lets the program end, which takes some seconds at most. Accepts NULL. */
void endpoint_close(struct endpoint *e, void (*cb)(void *arg), void *arg);

/* The clients that other hosts had at the virtual IP, whose connections this host resets when it
 * takes the address. The result is borrowed, and may be NULL, as may @e. */
const json_t *endpoint_heard_clients(const struct endpoint *e);
/* Takes that result from the process before a restart. It ignores what it cannot use. */
void endpoint_inherit_clients(struct endpoint *e, json_t *heard);

/* The URL of the virtual IP, or "". @e may be NULL. */
const char *endpoint_url(const struct endpoint *e);
/* Can clients find this host, as far as the address is concerned? Thread: any. True for NULL. */
bool endpoint_on(const struct endpoint *e);

#endif
