#include "sys/virtual_ip/neighbours.h"

#include <linux/if_ether.h>
#include <string.h>

enum {
    V4_AT = 12, /* where an IPv4 address begins in struct network */
    V4_BYTES = 4,
    ARP_BYTES = 28,
    ARP_REQUEST = 1,
    ARP_SENDER_MAC = 8,
    ARP_SENDER_IP = 14,
    ARP_TARGET_IP = 24,

    V6_HEAD = 40,
    V6_SOURCE = 8,
    V6_TARGET = 24, /* the destination address (RFC 8200) */
    ICMP6 = 58,
    SOLICITATION = 135,
    ADVERTISEMENT = 136,
    ND_BYTES = 24, /* including the address that the message is about */
    ND_CHECKSUM = 2,
    ND_ABOUT = 8,
    ND_OVERRIDE = 0x20,
    ND_OPTION = 8,
    ND_SOURCE_MAC = 1, /* kinds of options */
    ND_TARGET_MAC = 2,
};

/* RFC 3927 reserves 169.254.0.0/24, so no machine has such an address, and no switch knows one. */
static const uint8_t ranks_network[V4_BYTES - 1] = {169, 254, 0};

/* --- ARP ------------------------------------------------------------------------------------ */

static void arp_write(struct neighbours_packet *out, const uint8_t mac[MAC_BYTES],
                      const uint8_t *sender, const uint8_t *target)
{
    static const uint8_t head[ARP_SENDER_MAC] = {0, 1, 8, 0, MAC_BYTES, V4_BYTES, 0, ARP_REQUEST};
    *out = (struct neighbours_packet){.size = ARP_BYTES, .protocol = ETH_P_ARP};
    memset(out->to, 0xff, MAC_BYTES);
    memcpy(out->bytes, head, sizeof(head));
    memcpy(out->bytes + ARP_SENDER_MAC, mac, MAC_BYTES);
    memcpy(out->bytes + ARP_SENDER_IP, sender, V4_BYTES);
    memcpy(out->bytes + ARP_TARGET_IP, target, V4_BYTES);
}

/* --- neighbour discovery -------------------------------------------------------------------- */

static uint32_t sum_add(uint32_t sum, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i + 1 < size; i += 2) {
        sum += (uint32_t)data[i] << 8 | data[i + 1];
    }
    return sum;
}

/* RFC 4443, 2.3: it covers the addresses, the length, the protocol and the message. The 0xffff
 * before an IPv4 address does not change such a sum. */
void neighbours_checksum(const uint8_t from[NETWORK_ADDRESS], const uint8_t to[NETWORK_ADDRESS],
                         uint8_t protocol, uint8_t *message, size_t size, size_t at)
{
    uint32_t sum = sum_add((uint32_t)size + protocol, message, size);
    sum = sum_add(sum_add(sum, from, NETWORK_ADDRESS), to, NETWORK_ADDRESS);
    while (sum >> 16 != 0) {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    message[at] = (uint8_t)(~sum >> 8);
    message[at + 1] = (uint8_t)~sum;
}

/* @mac NULL: without that option. */
static void nd_write(struct neighbours_packet *out, uint8_t type, const uint8_t *source,
                     const uint8_t *to, const uint8_t *about, const uint8_t *mac)
{
    *out = (struct neighbours_packet){.size = V6_HEAD + ND_BYTES + (mac != NULL ? ND_OPTION : 0),
                                      .protocol = ETH_P_IPV6};
    uint8_t *p = out->bytes, *message = p + V6_HEAD;
    p[0] = 6 << 4;
    p[5] = (uint8_t)(out->size - V6_HEAD);
    p[6] = ICMP6;
    p[7] = 255; /* a smaller number would mean that it did not come from a neighbour */
    memcpy(p + V6_SOURCE, source, NETWORK_ADDRESS);
    memcpy(p + V6_TARGET, to, NETWORK_ADDRESS);
    message[0] = type;
    message[4] = type == ADVERTISEMENT ? ND_OVERRIDE : 0;
    memcpy(message + ND_ABOUT, about, NETWORK_ADDRESS);
    if (mac != NULL) {
        message[ND_BYTES] = type == ADVERTISEMENT ? ND_TARGET_MAC : ND_SOURCE_MAC;
        message[ND_BYTES + 1] = 1;
        memcpy(message + ND_BYTES + 2, mac, MAC_BYTES);
    }
    neighbours_checksum(source, to, ICMP6, message, out->size - V6_HEAD, ND_CHECKSUM);
    out->to[0] = out->to[1] = 0x33; /* RFC 2464, 7 */
    memcpy(out->to + 2, to + V4_AT, V4_BYTES);
}

/* --- what is said --------------------------------------------------------------------------- */

void neighbours_write_claim(struct neighbours_packet *out, const struct network *ip,
                            const uint8_t mac[MAC_BYTES])
{
    static const uint8_t all[NETWORK_ADDRESS] = {0xff, 2, [15] = 1};
    if (virtual_ip_v4(ip)) {
        arp_write(out, mac, ip->bytes + V4_AT, ip->bytes + V4_AT);
    } else {
        nd_write(out, ADVERTISEMENT, ip->bytes, all, ip->bytes, mac);
    }
}

/* For the solicited-node group of @ip (RFC 4291, 2.7.1). */
static void solicit_group(struct neighbours_packet *out, const struct network *ip,
                          const uint8_t *source, const uint8_t *mac)
{
    uint8_t group[NETWORK_ADDRESS] = {0xff, 2, [11] = 1, [12] = 0xff};
    memcpy(group + 13, ip->bytes + 13, 3);
    nd_write(out, SOLICITATION, source, group, ip->bytes, mac);
}

void neighbours_write_question(struct neighbours_packet *out, const struct network *ip,
                               const uint8_t mac[MAC_BYTES])
{
    static const uint8_t nobody[NETWORK_ADDRESS];
    if (virtual_ip_v4(ip)) {
        arp_write(out, mac, nobody, ip->bytes + V4_AT);
    } else {
        solicit_group(out, ip, nobody, NULL);
    }
}

/* RFC 4291, appendix A */
static void link_local_of(const uint8_t mac[MAC_BYTES], uint8_t out[NETWORK_ADDRESS])
{
    static const uint8_t pattern[NETWORK_ADDRESS] = {0xfe, 0x80, [11] = 0xff, [12] = 0xfe};
    memcpy(out, pattern, NETWORK_ADDRESS);
    memcpy(out + 8, mac, 3);
    memcpy(out + 13, mac + 3, 3);
    out[8] ^= 2;
}

void neighbours_write_request(struct neighbours_packet *out, const struct network *ip,
                              const struct virtual_ip_place *place)
{
    uint8_t source[NETWORK_ADDRESS];
    if (virtual_ip_v4(ip)) {
        arp_write(out, place->mac, place->own.bytes + V4_AT, ip->bytes + V4_AT);
    } else {
        link_local_of(place->mac, source);
        solicit_group(out, ip, source, place->mac);
    }
}

void neighbours_write_check(struct neighbours_packet *out, const struct network *ip,
                            const uint8_t mac[MAC_BYTES], const uint8_t to[MAC_BYTES])
{
    uint8_t source[NETWORK_ADDRESS];
    if (virtual_ip_v4(ip)) {
        neighbours_write_question(out, ip, mac);
    } else { /* RFC 4861, 7.3.3; a switch may keep the answer to an anonymous question back */
        link_local_of(mac, source);
        nd_write(out, SOLICITATION, source, ip->bytes, ip->bytes, mac);
    }
    memcpy(out->to, to, MAC_BYTES);
}

/* ARP needs no IPv4 address, so this serves for IPv6 too. A request leaves the field for the
 * target's hardware address unused. It gets the end of @ip, because a machine may run the hosts of
 * several clusters. */
void neighbours_write_demand(struct neighbours_packet *out, const struct network *ip,
                             const uint8_t mac[MAC_BYTES], const uint8_t to[MAC_BYTES],
                             enum virtual_ip_rank rank)
{
    static const uint8_t nobody[V4_BYTES];
    uint8_t target[V4_BYTES] = {[V4_BYTES - 1] = (uint8_t)rank};
    memcpy(target, ranks_network, sizeof(ranks_network));
    arp_write(out, mac, nobody, target);
    memcpy(out->bytes + ARP_TARGET_IP - V4_BYTES, ip->bytes + V4_AT, V4_BYTES);
    memcpy(out->to, to, MAC_BYTES);
}

/* --- what is heard -------------------------------------------------------------------------- */

enum virtual_ip_rank neighbours_read_demand(const uint8_t *packet, size_t size,
                                            const struct network *ip)
{
    if (size < ARP_BYTES) {
        return VIRTUAL_IP_ONLOOKER;
    }
    const uint8_t *target = packet + ARP_TARGET_IP;
    uint8_t rank = target[V4_BYTES - 1];
    if (memcmp(target, ranks_network, sizeof(ranks_network)) == 0 && rank <= VIRTUAL_IP_HOLDER &&
        memcmp(target - V4_BYTES, ip->bytes + V4_AT, V4_BYTES) == 0) {
        return (enum virtual_ip_rank)rank;
    }
    bool announces = virtual_ip_v4(ip) && neighbours_read_claim(packet, size, ip) &&
                     memcmp(target, ip->bytes + V4_AT, V4_BYTES) == 0;
    return announces ? VIRTUAL_IP_SURVIVOR : VIRTUAL_IP_ONLOOKER;
}

void neighbours_read_owner(const uint8_t *claim, size_t size, const struct network *ip,
                           uint8_t mac[MAC_BYTES])
{
    if (virtual_ip_v4(ip)) {
        memcpy(mac, claim + ARP_SENDER_MAC, MAC_BYTES);
        return;
    }
    size_t at = V6_HEAD + ND_BYTES;
    while (at + ND_OPTION <= size && claim[at + 1] != 0) {
        if (claim[at] == ND_TARGET_MAC) {
            memcpy(mac, claim + at + 2, MAC_BYTES);
            return;
        }
        at += (size_t)claim[at + 1] * ND_OPTION;
    }
}

bool neighbours_read_claim(const uint8_t *packet, size_t size, const struct network *ip)
{
    if (virtual_ip_v4(ip)) {
        return size >= ARP_BYTES &&
               memcmp(packet + ARP_SENDER_IP, ip->bytes + V4_AT, V4_BYTES) == 0;
    }
    return size >= V6_HEAD + ND_BYTES && packet[6] == ICMP6 && packet[V6_HEAD] == ADVERTISEMENT &&
           memcmp(packet + V6_HEAD + ND_ABOUT, ip->bytes, NETWORK_ADDRESS) == 0;
}
