#include "sys/virtual_ip/moving.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "sys/net/conn.h"
#include "sys/virtual_ip/neighbours.h"
#include "sys/virtual_ip/syn_filter.h"
#include "tessera/base/need.h"
#include "tessera/sys/net.h"

_Static_assert((int)VIRTUAL_IP_SOCKET_TEXT == (int)NET_ADDRESS_TEXT, "net_address_text fills it");

enum {
    V4_AT = 12,
    /* Keepalive probes come often, and give up after the same minute as on other connections. */
    PROBE_S = 2,
    PROBES = 30,
    TCP_HEAD = 20,
    TCP_CHECKSUM = 16,
    SHORT_REQUEST_MS = 2000, /* a request that has run for longer is unlikely to end soon */
    NEXT_REQUEST_MS = 100,   /* after a reply, the client's next request may be on its way */
    FINISH_LOOK_NS = 10000000,
};

enum presence { ADDRESS_FOREIGN, ADDRESS_HERE, ADDRESS_GONE };

struct moving_address {
    struct moving_address *next;
    uint8_t bytes[NETWORK_ADDRESS];
    atomic_uint bits;
    enum presence presence;
    atomic_bool a_leaving; /* from the start of a planned move until the address returns */
};

/* A socket leaves the list before it is closed, so its descriptor is valid under the lock. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list sockets = {&sockets, &sockets};
static struct list listeners = {&listeners, &listeners};
/* All that this process has ever set. They are never freed, because sockets point to them. */
static _Atomic(struct moving_address *) addresses;

static struct moving_address *address_find(const uint8_t bytes[NETWORK_ADDRESS])
{
    for (struct moving_address *a = addresses; a != NULL; a = a->next) {
        if (memcmp(a->bytes, bytes, NETWORK_ADDRESS) == 0) {
            return a;
        }
    }
    return NULL;
}

static bool bytes_of(const union conn_address *a, uint8_t out[NETWORK_ADDRESS])
{
    static const uint8_t mapped[V4_AT] = {[10] = 0xff, [11] = 0xff};
    if (a->any.sa_family == AF_INET) {
        memcpy(out, mapped, V4_AT);
        memcpy(out + V4_AT, &a->in4.sin_addr, NETWORK_ADDRESS - V4_AT);
    } else if (a->any.sa_family == AF_INET6) {
        memcpy(out, &a->in6.sin6_addr, NETWORK_ADDRESS);
    }
    return a->any.sa_family == AF_INET || a->any.sa_family == AF_INET6;
}

unsigned moving_local_end(int fd, uint8_t address_out[NETWORK_ADDRESS])
{
    union conn_address local = {0};
    socklen_t size = sizeof(local);
    bool known = getsockname(fd, &local.any, &size) == 0 && bytes_of(&local, address_out);
    return known ? ntohs(local.in4.sin_port) : 0; /* at the same place in IPv4 and IPv6 */
}

/* This clock keeps running while the machine sleeps, like that of the lease. */
uint64_t moving_now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* --- listeners ------------------------------------------------------------------------------ */

void moving_listens(struct moving_listener *l, int fd)
{
    l->fd = fd;
    pthread_mutex_lock(&lock);
    list_push(&listeners, &l->link);
    pthread_mutex_unlock(&lock);
}

void moving_listener_closes(struct moving_listener *l)
{
    pthread_mutex_lock(&lock);
    list_remove(&l->link);
    pthread_mutex_unlock(&lock);
}

/* For a listener, the kernel puts the length of its queue and the limit into these two fields. */
bool moving_has_full_queue(unsigned port)
{
    bool full = false;
    pthread_mutex_lock(&lock);
    list_each(node, &listeners)
    {
        int fd = container_of(node, struct moving_listener, link)->fd;
        uint8_t address[NETWORK_ADDRESS];
        struct tcp_info info = {0};
        socklen_t size = sizeof(info);
        full =
            full || (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
                     info.tcpi_unacked > info.tcpi_sacked && moving_local_end(fd, address) == port);
    }
    pthread_mutex_unlock(&lock);
    return full;
}

/* The caller has the lock. */
static void leaving_set(struct moving_address *a, bool leaving)
{
    struct network ips[VIRTUAL_IPS_MAX];
    size_t count = 0;
    if (a == NULL || atomic_exchange(&a->a_leaving, leaving) == leaving) {
        return;
    }
    for (struct moving_address *each = addresses; each != NULL; each = each->next) {
        if (atomic_load(&each->a_leaving)) {
            tsr_assert(count < VIRTUAL_IPS_MAX);
            memcpy(ips[count++].bytes, each->bytes, NETWORK_ADDRESS);
        }
    }
    list_each(node, &listeners)
    {
        syn_filter_set(container_of(node, struct moving_listener, link)->fd, ips, count);
    }
}

void moving_shut_out(bool shut)
{
    pthread_mutex_lock(&lock);
    for (struct moving_address *a = addresses; a != NULL; a = a->next) {
        leaving_set(a->presence == ADDRESS_HERE ? a : NULL, shut);
    }
    pthread_mutex_unlock(&lock);
}

/* --- sockets -------------------------------------------------------------------------------- */

static void reset_on_close(int fd, bool on)
{
    struct linger linger = {.l_onoff = on};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

/* connect(2): AF_UNSPEC dissolves the connection. The kernel sends the reset at once, even into a
 * full window. The descriptor stays open, and its loop gets an error. */
static void reset(int fd)
{
    struct sockaddr none = {.sa_family = AF_UNSPEC};
    (void)connect(fd, &none, sizeof(none));
}

static void prepare(int fd)
{
    int on = 1, seconds = PROBE_S, count = PROBES;
    reset_on_close(fd, true);
    /* IPv4 needs this to send from an address that has expired. IPv6 does so anyway. */
    (void)setsockopt(fd, IPPROTO_IP, IP_TRANSPARENT, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof(seconds));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
}

void moving_accepted(struct moving_socket *s, int fd)
{
    uint8_t bytes[NETWORK_ADDRESS];
    if (addresses == NULL || moving_local_end(fd, bytes) == 0) {
        return;
    }
    pthread_mutex_lock(&lock);
    struct moving_address *a = address_find(bytes);
    if (a != NULL && a->presence == ADDRESS_HERE) {
        prepare(fd);
        s->address = a;
        s->fd = fd;
        atomic_store(&s->a_awaited_ms, moving_now_ms() + SHORT_REQUEST_MS);
        list_push(&sockets, &s->link);
    } else if (a != NULL && a->presence == ADDRESS_GONE) { /* it waited in the listener's queue */
        prepare(fd);
        reset(fd);
    }
    pthread_mutex_unlock(&lock);
}

void moving_closes(struct moving_socket *s)
{
    transfers_closes(s);
    if (s->address != NULL) {
        pthread_mutex_lock(&lock);
        list_remove(&s->link);
        pthread_mutex_unlock(&lock);
        reset_on_close(s->fd, false);
    }
}

void conn_set_busy(struct conn *c, bool busy)
{
    if (c->poll == NULL) {
        return;
    }
    if (busy) {
        transfers_forget(&c->poll->moving);
    } else {
        transfers_replied(&c->poll->moving);
    }
    if (c->poll->moving.address != NULL) {
        atomic_store(&c->poll->moving.a_awaited_ms,
                     moving_now_ms() + (busy ? SHORT_REQUEST_MS : NEXT_REQUEST_MS));
    }
}

bool conn_is_leaving(const struct conn *c)
{
    struct moving_address *a = c->poll != NULL ? c->poll->moving.address : NULL;
    return a != NULL && (atomic_load(&a->a_leaving) || transfers_diverting());
}

/* --- addresses ------------------------------------------------------------------------------ */

/* Returns NULL if this process has never set the address. */
static const struct moving_address *presence_set(const struct network *ip, enum presence presence)
{
    pthread_mutex_lock(&lock);
    struct moving_address *a = address_find(ip->bytes);
    if (a == NULL && presence == ADDRESS_HERE) {
        a = tsr_need(calloc(1, sizeof(*a)));
        memcpy(a->bytes, ip->bytes, NETWORK_ADDRESS);
        a->next = addresses;
        addresses = a;
    }
    if (presence == ADDRESS_HERE) {
        a->bits = ip->bits;
    }
    if (a != NULL) {
        a->presence = presence;
    }
    if (presence != ADDRESS_GONE) {
        leaving_set(a, false);
    }
    pthread_mutex_unlock(&lock);
    return a;
}

bool moving_is_here(const uint8_t address[NETWORK_ADDRESS])
{
    pthread_mutex_lock(&lock);
    const struct moving_address *a = address_find(address);
    bool here = a != NULL && a->presence == ADDRESS_HERE;
    pthread_mutex_unlock(&lock);
    return here;
}

struct network moving_network(const struct moving_address *a)
{
    struct network n = {.bits = a->bits};
    memcpy(n.bytes, a->bytes, NETWORK_ADDRESS);
    return n;
}

void moving_arrives(const struct network *ip)
{
    (void)presence_set(ip, ADDRESS_HERE);
}

void moving_leaves(const struct network *ip)
{
    const struct moving_address *a = presence_set(ip, ADDRESS_GONE);
    transfers_reset();
    pthread_mutex_lock(&lock);
    list_each(node, &sockets)
    {
        const struct moving_socket *s = container_of(node, struct moving_socket, link);
        if (s->address == a) {
            reset(s->fd);
        }
    }
    pthread_mutex_unlock(&lock);
}

void moving_stays(const struct network *ip)
{
    (void)presence_set(ip, ADDRESS_FOREIGN);
}

/* --- clients -------------------------------------------------------------------------------- */

static bool is_sending(int fd)
{
    int bytes = 0;
    return ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

/* A reply has ended when the kernel has it, which may be long before the client has it. */
static bool is_awaited(struct moving_socket *s, uint64_t now)
{
    uint64_t until = atomic_load(&s->a_awaited_ms);
    return now < until || (now < until + VIRTUAL_IP_GRACE_MS && is_sending(s->fd));
}

bool moving_any_awaited(void)
{
    uint64_t now = moving_now_ms();
    bool found = false;
    pthread_mutex_lock(&lock);
    list_each(node, &listeners)
    {
        struct pollfd queue = {.fd = container_of(node, struct moving_listener, link)->fd,
                               .events = POLLIN};
        found = found || poll(&queue, 1, 0) > 0;
    }
    list_each(node, &sockets)
    {
        found = found || is_awaited(container_of(node, struct moving_socket, link), now);
    }
    pthread_mutex_unlock(&lock);
    return found;
}

void moving_finish(const struct network *ips, size_t count, uint64_t limit_ms)
{
    uint64_t until = moving_now_ms() + limit_ms;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < count; i++) {
        leaving_set(address_find(ips[i].bytes), true);
    }
    pthread_mutex_unlock(&lock);
    /* It looks twice, because a connection is in no list while it is being set up or accepted. */
    for (int quiet = 0; quiet < 2 && moving_now_ms() < until;
         quiet = moving_any_awaited() ? 0 : quiet + 1) {
        (void)nanosleep(&(struct timespec){.tv_nsec = FINISH_LOOK_NS}, NULL);
    }
}

static bool client_of(int fd, struct virtual_ip_client *out)
{
    union conn_address local = {0}, peer = {0};
    socklen_t local_size = sizeof(local), peer_size = sizeof(peer);
    if (getsockname(fd, &local.any, &local_size) != 0 ||
        getpeername(fd, &peer.any, &peer_size) != 0) {
        return false;
    }
    net_address_text(&local, out->local);
    net_address_text(&peer, out->peer);
    return true;
}

/* Those that receive data fill @out from its start, and replace idle ones, which fill it from its
 * end. */
size_t moving_clients(struct virtual_ip_client *out, size_t room)
{
    size_t busy = 0, idle_at = room;
    pthread_mutex_lock(&lock);
    list_each(node, &sockets)
    {
        const struct moving_socket *s = container_of(node, struct moving_socket, link);
        if (busy == room) {
            break;
        }
        if (is_sending(s->fd)) {
            busy += client_of(s->fd, &out[busy]);
            idle_at = idle_at < busy ? busy : idle_at;
        } else if (idle_at > busy) {
            idle_at -= client_of(s->fd, &out[idle_at - 1]);
        }
    }
    pthread_mutex_unlock(&lock);
    memmove(out + busy, out + idle_at, (room - idle_at) * sizeof(*out));
    return busy + room - idle_at;
}

struct socket_end {
    union conn_address address; /* without the port, as raw sockets want it */
    socklen_t size;
    uint8_t bytes[NETWORK_ADDRESS];
    uint16_t port; /* in the network's byte order */
};

static bool end_parse(const char *text, struct socket_end *out)
{
    char host[NET_ADDRESS_TEXT], port[8];
    if (net_address_split(text, host, sizeof(host), port, sizeof(port)) != 0 ||
        !net_address_literal(host, port, &out->address, &out->size)) {
        return false;
    }
    out->port = out->address.in4.sin_port; /* at the same place in IPv4 and IPv6 */
    out->address.in4.sin_port = 0;
    return bytes_of(&out->address, out->bytes);
}

/* RFC 9293, 3.5.1: a client answers a SYN on an open connection with an ACK, and a machine that
 * does not know the connection answers that with a reset. Firewalls that track connections let this
 * exchange pass, while they drop an ACK with a guessed sequence number. */
static bool syn_send(int fd, const struct socket_end *from, const struct socket_end *to)
{
    uint8_t segment[TCP_HEAD] = {[12] = TCP_HEAD / 4 << 4, [13] = TH_SYN, [14] = 0xff};
    memcpy(segment, &from->port, 2);
    memcpy(segment + 2, &to->port, 2);
    neighbours_checksum(from->bytes, to->bytes, IPPROTO_TCP, segment, sizeof(segment),
                        TCP_CHECKSUM);
    return sendto(fd, segment, sizeof(segment), MSG_DONTWAIT, &to->address.any, to->size) >= 0;
}

bool moving_syn_is_filtered(const char *from, const char *to)
{
    struct socket_end local, peer;
    if (!end_parse(from, &local) || !end_parse(to, &peer)) {
        return false;
    }
    int fd = socket(local.address.any.sa_family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP);
    if (fd < 0) {
        return false;
    }
    bool filtered = !syn_send(fd, &local, &peer) && errno == EPERM;
    (void)close(fd);
    return filtered;
}

void moving_remind(const struct network *ip, const struct virtual_ip_client *clients, size_t count)
{
    int fd = -1;
    for (size_t i = 0; i < count; i++) {
        struct socket_end local, peer;
        if (!end_parse(clients[i].local, &local) || !end_parse(clients[i].peer, &peer) ||
            memcmp(local.bytes, ip->bytes, NETWORK_ADDRESS) != 0 || local.size != peer.size) {
            continue;
        }
        if (fd < 0) {
            fd = socket(local.address.any.sa_family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP);
            if (fd < 0 || bind(fd, &local.address.any, local.size) != 0) {
                break;
            }
        }
        (void)syn_send(fd, &local, &peer);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}
