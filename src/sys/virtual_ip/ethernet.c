/* Before a host takes the virtual IP, it asks all neighbours whether one of them has it. But many
 * switches answer that question themselves, from a table in which a dead holder stays for many
 * minutes (RFC 9161, or neigh_suppress on a Linux bridge). So an answer only names a candidate:
 *
 *   1. The candidate is asked again, at its own hardware address. Switches normally forward that,
 *      so silence means that the machine no longer has the address.
 *   2. After an answer, the same question goes to a hardware address that nobody has. Silence
 *      shows that the switch keeps out of such questions, so the candidate itself has answered.
 *   3. Otherwise the switch answers everything, and only a TCP connection to the address tells.
 *
 * Where the last step is impossible, the address counts as taken. */
#include "sys/virtual_ip/ethernet.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/icmp6.h>
#include <netinet/ip6.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "sys/virtual_ip/neighbours.h"
#include "tessera/base/assert.h"

enum {
    WAIT_MS = 25, /* after each question; neighbours answer within a millisecond */
    CHECKS = 3,   /* so often a candidate is asked */
    DECOYS = 2,   /* a single answer may be an announcement that came by chance */
    CONNECTS = 2,
    CONNECT_MS = 100,
    CANDIDATES_MAX = 8,
    PACKET_MAX = 256,
    QUEUED_MAX = 1000, /* packets that are read at a time, so that a flood cannot hold a call up */
};

/* --- the wire ------------------------------------------------------------------------------- */

/* Lets only ARP or the advertisements of neighbour discovery through, because an image host
 * receives many other packets. */
static bool filter_set(int fd, bool v4)
{
    struct sock_filter advertisements[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, offsetof(struct ip6_hdr, ip6_nxt)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMPV6, 0, 3),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, sizeof(struct ip6_hdr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ND_NEIGHBOR_ADVERT, 0, 1),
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

int ethernet_announce(const struct network *ip, const struct virtual_ip_place *place)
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

/* --- asking --------------------------------------------------------------------------------- */

struct asking {
    int fd;
    const struct network *ip;
    const struct virtual_ip_place *place;
    const struct virtual_ip_question *question;
    bool here;
    uint8_t candidates[CANDIDATES_MAX][MAC_BYTES]; /* the machines that answers have named */
    size_t count;
};

/* Reads a packet. True: it says that the machine at @owner, which is another one, has the
 * address. */
static bool receive_claim(const struct asking *a, uint8_t owner[MAC_BYTES])
{
    uint8_t packet[PACKET_MAX];
    struct sockaddr_ll from = {0};
    socklen_t from_size = sizeof(from);
    ssize_t size = recvfrom(a->fd, packet, sizeof(packet), MSG_DONTWAIT, (void *)&from, &from_size);
    if (size <= 0 || from.sll_pkttype == PACKET_OUTGOING ||
        !neighbours_read_claim(packet, (size_t)size, a->ip)) {
        return false;
    }
    memcpy(owner, from.sll_addr, MAC_BYTES);
    neighbours_read_owner(packet, (size_t)size, a->ip, owner);
    return memcmp(owner, a->place->mac, MAC_BYTES) != 0 && !(a->here && is_own_mac(owner));
}

static void note_candidate(struct asking *a, const uint8_t mac[MAC_BYTES])
{
    for (size_t i = 0; i < a->count; i++) {
        if (memcmp(a->candidates[i], mac, MAC_BYTES) == 0) {
            return;
        }
    }
    if (a->count < CANDIDATES_MAX) {
        memcpy(a->candidates[a->count++], mac, MAC_BYTES);
    }
}

/* Collects candidates for @ms. It returns true as soon as an answer names @awaited, which may be
 * NULL. A thread that was kept from running still reads what has arrived in time. */
static bool listen_for(struct asking *a, int64_t ms, const uint8_t *awaited)
{
    struct pollfd p = {.fd = a->fd, .events = POLLIN};
    int64_t end_ms = now_ms() + ms;
    for (unsigned late = 0; late < QUEUED_MAX;) {
        uint8_t owner[MAC_BYTES];
        int64_t left_ms = end_ms - now_ms();
        late += left_ms <= 0;
        int ready = poll(&p, 1, left_ms > 0 ? (int)left_ms : 0);
        if (ready != 1 && left_ms <= 0) {
            break;
        }
        if (ready == 1 && receive_claim(a, owner)) {
            if (awaited != NULL && memcmp(owner, awaited, MAC_BYTES) == 0) {
                return true;
            }
            note_candidate(a, owner);
        }
    }
    return false;
}

/* Asks the hardware address @to, and returns whether an answer names @candidate. A question that
 * cannot be sent refutes nothing. */
static bool is_answered(struct asking *a, const uint8_t *to, const uint8_t *candidate)
{
    struct neighbours_packet p;
    if (a->question->ordinary && virtual_ip_v4(a->ip)) { /* the check of IPv6 is ordinary anyway */
        neighbours_write_request(&p, a->ip, a->place);
        memcpy(p.to, to, MAC_BYTES);
    } else {
        neighbours_write_check(&p, a->ip, a->place->mac, to);
    }
    return !wire_send(a->fd, &p, a->place) || listen_for(a, WAIT_MS, candidate);
}

static bool switch_answers_all(struct asking *a, const uint8_t *candidate)
{
    static const uint8_t nobody[MAC_BYTES] = {2, 'T', 'S', 'R', 0, 0};
    bool all = true;
    for (unsigned i = 0; i < DECOYS && all; i++) {
        all = is_answered(a, nobody, candidate);
    }
    return all;
}

/* A refusal also comes from a machine that has the address, and an error here proves nothing. */
static bool connection_is_ignored(const struct network *ip, uint16_t port)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    memcpy(&v4.sin_addr, ip->bytes + NETWORK_ADDRESS - sizeof(v4.sin_addr), sizeof(v4.sin_addr));
    memcpy(&v6.sin6_addr, ip->bytes, NETWORK_ADDRESS);
    bool is_v4 = virtual_ip_v4(ip);
    int fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    struct pollfd p = {.fd = fd, .events = POLLOUT};
    int rv = is_v4 ? connect(fd, (const void *)&v4, sizeof(v4))
                   : connect(fd, (const void *)&v6, sizeof(v6));
    bool ignored = rv != 0 && errno == EINPROGRESS && poll(&p, 1, CONNECT_MS) == 0;
    (void)close(fd);
    return ignored;
}

static bool is_confirmed(struct asking *a, const uint8_t *candidate)
{
    bool answered = false;
    for (unsigned i = 0; i < CHECKS && !answered; i++) {
        answered = is_answered(a, candidate, candidate);
    }
    /* A connection would end on this machine, or need a router. */
    bool can_connect = !a->here && !a->place->alone && a->question->port != 0;
    if (!answered || !can_connect || !switch_answers_all(a, candidate)) {
        return answered;
    }
    bool ignored = true;
    for (unsigned i = 0; i < CONNECTS && ignored; i++) {
        ignored = connection_is_ignored(a->ip, a->question->port);
    }
    return !ignored;
}

static int found_taken(const struct asking *a, const uint8_t *mac, struct err *err)
{
    struct neighbours_packet p;
    if (a->question->demands) {
        neighbours_write_demand(&p, a->ip, a->place->mac, mac, a->question->rank);
        (void)wire_send(a->fd, &p, a->place); /* the next probe repeats it */
    }
    return err_set(err, TSR_EEXIST,
                   "another machine has that address: %02x:%02x:%02x:%02x:%02x:%02x, on the "
                   "network of %s",
                   mac[0], mac[1], mac[2], mac[3], mac[4], mac[5], a->place->interface);
}

static int ask_all(struct asking *a, struct err *err)
{
    struct neighbours_packet p;
    size_t refuted = 0;
    if (a->question->ordinary) {
        neighbours_write_request(&p, a->ip, a->place);
    } else {
        neighbours_write_question(&p, a->ip, a->place->mac);
    }
    for (unsigned asked = 0; asked < a->question->times; asked++) {
        if (!wire_send(a->fd, &p, a->place)) {
            return wire_failed(a->place, err);
        }
        (void)listen_for(a, WAIT_MS, NULL);
        if (a->count > refuted) {
            /* A slow switch may have answered an earlier question. Its answers to the later ones
             * must not pass for the candidate's own. */
            (void)listen_for(a, (int64_t)(asked < CHECKS ? asked : CHECKS) * WAIT_MS, NULL);
        }
        for (; refuted < a->count; refuted++) {
            if (is_confirmed(a, a->candidates[refuted])) {
                return found_taken(a, a->candidates[refuted], err);
            }
        }
    }
    return 0;
}

/* --- yielding ------------------------------------------------------------------------------- */

/* Opens a socket for the ARP packets that may be demands: those that ask for a link-local address,
 * or for the sender's own. All others would fill its queue on a large network. */
static int demands_open(void)
{
    enum { SENDER_IP = 14, TARGET_IP = 24, LINK_LOCAL = 169 << 8 | 254 };
    struct sock_filter demands[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, TARGET_IP),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, LINK_LOCAL, 4, 0),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, SENDER_IP),
        BPF_STMT(BPF_MISC | BPF_TAX, 0),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, TARGET_IP),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_X, 0, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, UINT16_MAX),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    struct sock_fprog program = {.len = array_len(demands), .filter = demands};
    int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, htons(ETH_P_ARP));
    if (fd >= 0) { /* it also works without the filter */
        (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
    }
    return fd;
}

/* Demands arrive between two probes, so their socket stays open. Those from before this machine had
 * the address were meant for somebody else, or have been followed. */
static int check_demands(const struct asking *a, struct err *err)
{
    static _Thread_local int fd = -1;
    fd = fd >= 0 ? fd : demands_open();
    if (fd < 0) {
        return wire_failed(a->place, err);
    }
    bool outranked = false;
    for (unsigned i = 0; i < QUEUED_MAX; i++) {
        uint8_t packet[PACKET_MAX];
        struct sockaddr_ll from = {0};
        socklen_t from_size = sizeof(from);
        ssize_t size =
            recvfrom(fd, packet, sizeof(packet), MSG_DONTWAIT, (void *)&from, &from_size);
        if (size < 0) {
            break;
        }
        outranked =
            outranked || (a->here && from.sll_ifindex == a->place->index &&
                          memcmp(from.sll_addr, a->place->mac, MAC_BYTES) != 0 &&
                          neighbours_read_demand(packet, (size_t)size, a->ip) > a->question->rank);
    }
    return outranked ? err_set(err, TSR_ECANCELED, "a host with a better right demands it") : 0;
}

int ethernet_probe(const struct network *ip, const struct virtual_ip_place *place,
                   const struct virtual_ip_question *question, bool here, struct err *err)
{
    struct asking a = {.ip = ip, .place = place, .question = question, .here = here};
    bool yields = question->rank != VIRTUAL_IP_ONLOOKER && question->rank != VIRTUAL_IP_HOLDER;
    int rv = yields ? check_demands(&a, err) : 0;
    if (rv != 0) {
        return rv;
    }
    a.fd = wire_open(ip, place);
    if (a.fd < 0) {
        return wire_failed(place, err);
    }
    rv = ask_all(&a, err);
    (void)close(a.fd);
    return rv;
}
