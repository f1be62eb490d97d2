/* Tells and asks the neighbours about a virtual IP, with the packets of neighbours.h. The calls
 * block. Thread: any, but always the same one for a host that may have to yield. */
#ifndef SYS_VIRTUAL_IP_ETHERNET_H
#define SYS_VIRTUAL_IP_ETHERNET_H

#include "tessera/sys/virtual_ip.h"

int ethernet_announce(const struct network *ip, const struct virtual_ip_place *place);
/* The operation `probe` of virtual_ip.h. It takes 75 ms, and up to 400 ms if a switch answers.
 * @here: this machine has set the address, so answers of its own interfaces do not count. */
int ethernet_probe(const struct network *ip, const struct virtual_ip_place *place,
                   const struct virtual_ip_question *question, bool here, struct err *err);

#endif
