/* What a machine tells and asks its neighbours on an Ethernet about an address, by ARP (RFC 826 and
 * 5227) for IPv4 and by neighbour discovery (RFC 4861) for IPv6. Thread: any. */
#ifndef SYS_NET_NEIGHBOURS_H
#define SYS_NET_NEIGHBOURS_H

#include "tessera/sys/virtual_ip.h"

enum { NEIGHBOURS_PACKET = 72 };

struct neighbours_packet {
    uint8_t bytes[NEIGHBOURS_PACKET];
    size_t size;
    uint16_t protocol; /* the Ethernet's */
    uint8_t to[MAC_BYTES];
};
/* Builds "@ip is at @mac", for all neighbours. Pure. */
void neighbours_write_claim(struct neighbours_packet *out, const struct network *ip,
                            const uint8_t mac[MAC_BYTES]);
/* Builds "Who has @ip?", from a machine that has no address yet. Pure. */
void neighbours_write_question(struct neighbours_packet *out, const struct network *ip,
                               const uint8_t mac[MAC_BYTES]);
/* Does the sender of @packet say that it has @ip? Pure. */
bool neighbours_read_claim(const uint8_t *packet, size_t size, const struct network *ip);

/* Puts the checksum of ICMPv6 or TCP into @message, whose two bytes at @at are 0 before. It covers
 * both addresses, which may be of IPv4. @size is even. Pure. */
void neighbours_checksum(const uint8_t from[NETWORK_ADDRESS], const uint8_t to[NETWORK_ADDRESS],
                         uint8_t protocol, uint8_t *message, size_t size, size_t at);

int neighbours_announce(const struct network *ip, const struct virtual_ip_place *place);
/* Returns TSR_EEXIST if another machine has @ip; @err names that machine. This takes 75 ms.
 * @here: this machine has set the address, so answers of its own interfaces do not count. */
int neighbours_probe(const struct network *ip, const struct virtual_ip_place *place, unsigned times,
                     bool here, struct err *err);

#endif
