/* Faults of one host that stay until somebody mends them, and the mending. Unlike those of fault.h
 * they have no random length, so a check can ask what the cluster does meanwhile. */
#ifndef TESSERA_TESTS_SIM_STRIKES_H
#define TESSERA_TESTS_SIM_STRIKES_H

#include "world.h"

/* It falls silent, and no connection is seen to end. */
void strike_unplug(struct sim_host *h);
void strike_power_off(struct sim_host *h); /* as in random runs, the others notice it at once */
void strike_hang(struct sim_host *h);
void strike_cut_off(struct sim_host *h); /* from the other hosts */
void strike_cut_from_clients(struct sim_host *h);
void strike_lose_vlan(struct sim_host *h); /* that of the clients; its link stays up */
void strike_close_api(struct sim_host *h);

/* The rules of a firewall are a number from 1, with the bits BLOCK_IN and BLOCK_OUT for each port.
 * One that drops connections to the API also drops those of clients. */
enum { FIREWALL_RULES_MAX = (1 << 2 * SIM_PORTS) - 1, FIREWALL_TEXT = 40 };
enum { FIREWALL_INBOUND = BLOCK_IN | BLOCK_IN << 2 | BLOCK_IN << 4 };
unsigned firewall_directions(unsigned rules, enum sim_port port);
const char *firewall_describe(unsigned rules, char text[FIREWALL_TEXT]);
void strike_firewall(struct sim_host *h, unsigned rules);
/* Like most real ones, it drops only new connections. Those between the hosts are established. */
void strike_stateful_firewall(struct sim_host *h, unsigned rules);
void strike_close_api_to_new(struct sim_host *h);
/* Whether that firewall runs on @h itself, and drops its connections to @port. Its kernel then
 * tells it so. In some random runs the firewall is in the network instead. */
bool firewall_is_noticed(const struct sim_host *h, enum sim_port port);

void strike_fill_system_disk(struct sim_host *h);
void strike_fill_image_disks(struct sim_host *h);
void strike_unmount_image_disks(struct sim_host *h);
void strike_fail_image_disks(struct sim_host *h);
void strike_fail_system_disk(struct sim_host *h); /* it becomes read-only */
void strike_hang_image_disks(struct sim_host *h);
/* The system disk completes no write for @ms. Images are still read, as from the page cache. */
void strike_freeze_writes(struct sim_host *h, uint64_t ms);
void strike_hang_system_disk(struct sim_host *h);

/* fault_disk.c: the end of a full disk; @arg: the host */
void fault_room_again(void *arg);
void fault_log_room_again(void *arg);

/* A host that is about to start again by itself does not count. */
bool strike_is_off(const struct sim_host *h);
void mend_process(struct sim_host *h); /* starts it, unless it runs */
void mend_network(struct sim_host *h);
void mend_ports(struct sim_host *h);
void mend_way_to_clients(struct sim_host *h); /* its ports, its link and its VLAN */
void mend_room(struct sim_host *h);
void mend_disks(struct sim_host *h);

#endif
