/* What a machine tells and asks its neighbours on an Ethernet about an address, by ARP (RFC 826 and
 * 5227) for IPv4 and by neighbour discovery (RFC 4861) for IPv6. This file only writes and reads
 * the packets, and ethernet.h exchanges them. Thread: any. */
#ifndef SYS_VIRTUAL_IP_NEIGHBOURS_H
#define SYS_VIRTUAL_IP_NEIGHBOURS_H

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
/* Builds the same question for the machine at @to alone. Pure. */
void neighbours_write_check(struct neighbours_packet *out, const struct network *ip,
                            const uint8_t mac[MAC_BYTES], const uint8_t to[MAC_BYTES]);
/* Builds "Who has @ip?" as the kernel asks it, from an address of @place. Pure. */
void neighbours_write_request(struct neighbours_packet *out, const struct network *ip,
                              const struct virtual_ip_place *place);
/* Builds "A host of @rank wants @ip", for the machine at @to. Only Tessera understands it. Pure. */
void neighbours_write_demand(struct neighbours_packet *out, const struct network *ip,
                             const uint8_t mac[MAC_BYTES], const uint8_t to[MAC_BYTES],
                             enum virtual_ip_rank rank);
/* The rank with which this ARP packet demands @ip, or VIRTUAL_IP_ONLOOKER if it does not. Whoever
 * announces @ip to all neighbours outranks the last resort. Pure. */
enum virtual_ip_rank neighbours_read_demand(const uint8_t *packet, size_t size,
                                            const struct network *ip);
/* Overwrites @mac with the machine that @claim names, if it names one. That is not the sender if a
 * switch has answered. @claim has passed neighbours_read_claim. Pure. */
void neighbours_read_owner(const uint8_t *claim, size_t size, const struct network *ip,
                           uint8_t mac[MAC_BYTES]);
/* Does the sender of @packet say that it has @ip? Pure. */
bool neighbours_read_claim(const uint8_t *packet, size_t size, const struct network *ip);

/* Puts the checksum of ICMPv6 or TCP into @message, whose two bytes at @at are 0 before. It covers
 * both addresses, which may be of IPv4. @size is even. Pure. */
void neighbours_checksum(const uint8_t from[NETWORK_ADDRESS], const uint8_t to[NETWORK_ADDRESS],
                         uint8_t protocol, uint8_t *message, size_t size, size_t at);

#endif
