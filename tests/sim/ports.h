/* What new connections meet at a host, while established ones notice nothing (ports.c). */
#ifndef TESSERA_TESTS_SIM_PORTS_H
#define TESSERA_TESTS_SIM_PORTS_H

#include "world.h"

/* Zeros mean that there is no obstacle. */
struct port_obstacles {
    unsigned stateful_rules; /* see strike_stateful_firewall */
    bool virtual_ip_drops_hosts, virtual_ip_drops_clients;
    /* These concern the probes of its API. */
    bool accept_queue_full;
    unsigned lost_percent, queued_ms;
};
struct port_obstacles *ports_obstacles(const struct sim_host *h);

/* A client opens a connection to @h. Returns whether its firewall lets that through. */
bool ports_admit_client(const struct sim_host *h, bool at_virtual_ip);

#endif
