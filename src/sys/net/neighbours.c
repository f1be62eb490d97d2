#include "sys/net/neighbours.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "tessera/base/assert.h"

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
    ND_TARGET_MAC = 2, /* the kind of option */

    WAIT_MS = 25, /* after each question; neighbours answer within a millisecond */
};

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
        message[ND_BYTES] = ND_TARGET_MAC;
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

void neighbours_write_question(struct neighbours_packet *out, const struct network *ip,
                               const uint8_t mac[MAC_BYTES])
{
    static const uint8_t nobody[NETWORK_ADDRESS];
    uint8_t group[NETWORK_ADDRESS] = {0xff, 2, [11] = 1, [12] = 0xff};
    if (virtual_ip_v4(ip)) {
        arp_write(out, mac, nobody, ip->bytes + V4_AT);
    } else {
        memcpy(group + 13, ip->bytes + 13, 3);
        nd_write(out, SOLICITATION, nobody, group, ip->bytes, NULL);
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

/* --- the wire ------------------------------------------------------------------------------- */

/* Lets only ARP or the advertisements of neighbour discovery through, because an image host
 * receives many other packets. */
static bool filter_set(int fd, bool v4)
{
    struct sock_filter advertisements[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 6),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ICMP6, 0, 3),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, V6_HEAD),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ADVERTISEMENT, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, UINT16_MAX),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    struct sock_fprog program = {.len = array_len(advertisements), .filter = advertisements};
    return v4 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == 0;
}

/* Returns -1 and sets errno on failure. */
static int wire_open(const struct network *ip, const struct virtual_ip_place *place)
{
    bool v4 = virtual_ip_v4(ip);
    struct sockaddr_ll here = {.sll_family = AF_PACKET,
                               .sll_protocol = htons(v4 ? ETH_P_ARP : ETH_P_IPV6),
                               .sll_ifindex = place->index};
    int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (!filter_set(fd, v4) || bind(fd, (const void *)&here, sizeof(here)) != 0)) {
        int errnum = errno;
        (void)close(fd);
        errno = errnum;
        return -1;
    }
    return fd;
}

static bool wire_send(int fd, const struct neighbours_packet *p,
                      const struct virtual_ip_place *place)
{
    struct sockaddr_ll to = {.sll_family = AF_PACKET,
                             .sll_protocol = htons(p->protocol),
                             .sll_ifindex = place->index,
                             .sll_halen = MAC_BYTES};
    memcpy(to.sll_addr, p->to, MAC_BYTES);
    return sendto(fd, p->bytes, p->size, 0, (const void *)&to, sizeof(to)) == (ssize_t)p->size;
}

static int wire_failed(const struct virtual_ip_place *place, struct err *err)
{
    int errnum = errno;
    int rv = errnum == EPERM || errnum == EACCES ? TSR_EFORBIDDEN : TSR_EUNAVAILABLE;
    return err_set(err, rv, "interface %s: %s", place->interface, strerror(errnum));
}

int neighbours_announce(const struct network *ip, const struct virtual_ip_place *place)
{
    /* The kernel takes up to 50 ms to close such a socket. The next address would have to wait. */
    static _Thread_local int fd = -1;
    struct neighbours_packet p;
    fd = fd >= 0 ? fd : socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    neighbours_write_claim(&p, ip, place->mac);
    return fd >= 0 && wire_send(fd, &p, place) ? 0 : TSR_EUNAVAILABLE;
}

static int64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Linux answers ARP for an address on all its interfaces. So a machine with two of them in one
 * network answers its own question. */
static bool is_own_mac(const uint8_t mac[MAC_BYTES])
{
    struct ifaddrs *all = NULL;
    bool own = false;
    if (getifaddrs(&all) != 0) {
        return false;
    }
    for (const struct ifaddrs *a = all; a != NULL && !own; a = a->ifa_next) {
        const struct sockaddr_ll *link = (const void *)a->ifa_addr;
        own = link != NULL && link->sll_family == AF_PACKET && link->sll_halen == MAC_BYTES &&
              memcmp(link->sll_addr, mac, MAC_BYTES) == 0;
    }
    freeifaddrs(all);
    return own;
}

/* Listens until @end_ms. It also hears what this machine sends. */
static bool hears_claim(int fd, const struct network *ip, const struct virtual_ip_place *place,
                        bool here, int64_t end_ms, uint8_t mac_out[MAC_BYTES])
{
    uint8_t packet[256];
    struct pollfd p = {.fd = fd, .events = POLLIN};
    for (int64_t left; (left = end_ms - now_ms()) > 0;) {
        struct sockaddr_ll from = {0};
        socklen_t from_size = sizeof(from);
        if (poll(&p, 1, (int)left) != 1) {
            continue;
        }
        ssize_t size = recvfrom(fd, packet, sizeof(packet), 0, (void *)&from, &from_size);
        if (size > 0 && from.sll_pkttype != PACKET_OUTGOING &&
            memcmp(from.sll_addr, place->mac, MAC_BYTES) != 0 &&
            neighbours_read_claim(packet, (size_t)size, ip) &&
            !(here && is_own_mac(from.sll_addr))) {
            memcpy(mac_out, from.sll_addr, MAC_BYTES);
            return true;
        }
    }
    return false;
}

int neighbours_probe(const struct network *ip, const struct virtual_ip_place *place, unsigned times,
                     bool here, struct err *err)
{
    struct neighbours_packet p;
    uint8_t mac[MAC_BYTES];
    int fd = wire_open(ip, place);
    if (fd < 0) {
        return wire_failed(place, err);
    }
    neighbours_write_question(&p, ip, place->mac);
    bool sent = true, taken = false;
    for (unsigned i = 0; i < times && sent && !taken; i++) {
        sent = wire_send(fd, &p, place);
        taken = sent && hears_claim(fd, ip, place, here, now_ms() + WAIT_MS, mac);
    }
    int rv = sent ? 0 : wire_failed(place, err);
    (void)close(fd);
    return !taken ? rv
                  : err_set(err, TSR_EEXIST,
                            "another machine has that address: %02x:%02x:%02x:%02x:%02x:%02x, on "
                            "the network of %s",
                            mac[0], mac[1], mac[2], mac[3], mac[4], mac[5], place->interface);
}
