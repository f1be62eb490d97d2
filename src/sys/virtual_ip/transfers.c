/* Keeps the list of transfers. An entry belongs to its socket, except after that was closed with
 * data that the client has not confirmed. Then only the kernel knows the rest, and sock_diag(7)
 * asks it. */
#include "tessera/sys/transfers.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "sys/net/conn.h"
#include "sys/virtual_ip/moving.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { CLOSED_MAX = 1024, PROGRESS_MS = 2000, NOTE_EVERY_MS = 1000, LOOPBACK_MTU = 65535 };

enum phase { PHASE_RUNS, PHASE_REPLIED, PHASE_CLOSED, PHASE_RESET };

struct transfer_entry {
    struct list link;
    struct transfer transfer;
    enum phase phase;
    uint64_t begun_ms;
    int fd;                         /* valid under the lock, until PHASE_CLOSED */
    struct inet_diag_req_v2 socket; /* from then on */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list entries = {&entries, &entries};
static size_t closed_count;
static atomic_bool a_diverting;
static atomic_uint_fast64_t a_answered_ms; /* see transfers_answered_within; 0: never */
static uint64_t targets[TRANSFERS_TARGETS_MAX];
static size_t target_count, target_turn;

/* --- what the client has not confirmed ------------------------------------------------------ */

/* The kernel counts a FIN as one byte. */
static bool open_has_data(int fd)
{
    int bytes = 0;
    return ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 1;
}

static void end_note(const union conn_address *a, uint16_t *port, uint32_t address[4])
{
    *port = a->in4.sin_port; /* at the same place in IPv4 and IPv6 */
    if (a->any.sa_family == AF_INET) {
        memcpy(address, &a->in4.sin_addr, sizeof(a->in4.sin_addr));
    } else {
        memcpy(address, &a->in6.sin6_addr, sizeof(a->in6.sin6_addr));
    }
}

static bool socket_note(int fd, struct inet_diag_req_v2 *out)
{
    union conn_address local = {0}, peer = {0};
    socklen_t local_size = sizeof(local), peer_size = sizeof(peer);
    if (getsockname(fd, &local.any, &local_size) != 0 ||
        getpeername(fd, &peer.any, &peer_size) != 0) {
        return false;
    }
    *out = (struct inet_diag_req_v2){
        .sdiag_family = (uint8_t)local.any.sa_family,
        .sdiag_protocol = IPPROTO_TCP,
        .idiag_states = UINT32_MAX,
        .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE},
    };
    end_note(&local, &out->id.idiag_sport, out->id.idiag_src);
    end_note(&peer, &out->id.idiag_dport, out->id.idiag_dst);
    return true;
}

/* The kernel answers inside send(), and with the listener if the connection is gone. */
static bool closed_has_data(const struct inet_diag_req_v2 *closed)
{
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } question = {
        {.nlmsg_len = sizeof(question),
         .nlmsg_type = SOCK_DIAG_BY_FAMILY,
         .nlmsg_flags = NLM_F_REQUEST},
        *closed,
    };
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg body;
    } answer = {0};
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    if (fd < 0) {
        return false;
    }
    bool answered = send(fd, &question, sizeof(question), 0) == (ssize_t)sizeof(question) &&
                    recv(fd, &answer, sizeof(answer), 0) == (ssize_t)sizeof(answer);
    (void)close(fd);
    return answered && answer.head.nlmsg_type == SOCK_DIAG_BY_FAMILY &&
           answer.body.id.idiag_dport == closed->id.idiag_dport && answer.body.idiag_wqueue > 1;
}

/* --- the list ------------------------------------------------------------------------------- */

/* The caller has the lock. */
static void entry_free(struct transfer_entry *e)
{
    closed_count -= e->phase == PHASE_CLOSED;
    list_remove(&e->link);
    free(e);
}

static void forget_oldest_closed(void)
{
    list_each(node, &entries)
    {
        struct transfer_entry *e = container_of(node, struct transfer_entry, link);
        if (e->phase == PHASE_CLOSED) {
            entry_free(e);
            return;
        }
    }
}

void transfers_begin(struct conn *c, bool upload, const char *image)
{
    if (c->poll == NULL) {
        return;
    }
    struct moving_socket *s = &c->poll->moving;
    struct transfer_entry *e = tsr_need(calloc(1, sizeof(*e)));
    transfers_forget(s);
    e->transfer = (struct transfer){.upload = upload, .virtual_ip = s->address != NULL};
    (void)str_copy(e->transfer.image, TRANSFER_TEXT, image);
    (void)str_copy(e->transfer.client, TRANSFER_TEXT, conn_peer_address(c));
    e->begun_ms = moving_now_ms();
    e->fd = c->poll->fd;
    s->transfer = e;
    pthread_mutex_lock(&lock);
    list_push(&entries, &e->link);
    pthread_mutex_unlock(&lock);
}

void transfers_forget(struct moving_socket *s)
{
    if (s->transfer != NULL) {
        pthread_mutex_lock(&lock);
        entry_free(s->transfer);
        pthread_mutex_unlock(&lock);
        s->transfer = NULL;
    }
}

bool transfers_remote_info(int fd, struct tcp_info *out)
{
    socklen_t size = sizeof(*out);
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, out, &size) == 0 && out->tcpi_pmtu < LOOPBACK_MTU;
}

bool transfers_answered_within(uint64_t ms)
{
    uint64_t answered_ms = atomic_load(&a_answered_ms);
    return answered_ms != 0 && moving_now_ms() - answered_ms < ms;
}

void transfers_replied(struct moving_socket *s)
{
    struct tcp_info info = {0};
    if (s->address != NULL && !transfers_answered_within(NOTE_EVERY_MS) &&
        transfers_remote_info(s->fd, &info)) {
        atomic_store(&a_answered_ms, moving_now_ms());
    }
    if (s->transfer == NULL || s->address == NULL) {
        transfers_forget(s);
        return;
    }
    pthread_mutex_lock(&lock);
    s->transfer->phase = s->transfer->phase == PHASE_RUNS ? PHASE_REPLIED : s->transfer->phase;
    pthread_mutex_unlock(&lock);
}

void transfers_closes(struct moving_socket *s)
{
    struct transfer_entry *e = s->transfer;
    if (e == NULL) {
        return;
    }
    s->transfer = NULL;
    pthread_mutex_lock(&lock);
    if (e->phase == PHASE_REPLIED && open_has_data(e->fd) && socket_note(e->fd, &e->socket)) {
        e->phase = PHASE_CLOSED;
        if (++closed_count > CLOSED_MAX) {
            forget_oldest_closed();
        }
    } else {
        entry_free(e);
    }
    pthread_mutex_unlock(&lock);
}

void transfers_reset(void)
{
    pthread_mutex_lock(&lock);
    list_each(node, &entries)
    {
        struct transfer_entry *e = container_of(node, struct transfer_entry, link);
        if (e->phase == PHASE_CLOSED) {
            entry_free(e);
        } else if (e->transfer.virtual_ip) {
            e->phase = PHASE_RESET;
        }
    }
    pthread_mutex_unlock(&lock);
}

size_t transfers_list(bool virtual_ip_only, struct transfer *out, size_t room)
{
    size_t count = 0;
    pthread_mutex_lock(&lock);
    uint64_t now = moving_now_ms();
    list_each(node, &entries)
    {
        struct transfer_entry *e = container_of(node, struct transfer_entry, link);
        if (e->phase == PHASE_CLOSED && !closed_has_data(&e->socket)) {
            entry_free(e);
            continue;
        }
        if (e->phase == PHASE_RESET || (virtual_ip_only && !e->transfer.virtual_ip) ||
            (e->phase == PHASE_REPLIED && !open_has_data(e->fd))) {
            continue;
        }
        if (count < room) {
            out[count] = e->transfer;
            out[count].age_ms = now - e->begun_ms;
        }
        count++;
    }
    pthread_mutex_unlock(&lock);
    return count;
}

/* Data that was sent proves nothing by itself, so the client's acknowledgement counts. */
static bool socket_progresses(int fd, bool upload)
{
    struct tcp_info info = {0};
    if (!transfers_remote_info(fd, &info)) {
        return false;
    }
    if (upload) {
        return info.tcpi_last_data_recv < PROGRESS_MS;
    }
    return info.tcpi_last_data_sent < PROGRESS_MS && info.tcpi_last_ack_recv < PROGRESS_MS;
}

bool transfers_progress(void)
{
    bool seen = false;
    pthread_mutex_lock(&lock);
    list_each(node, &entries)
    {
        const struct transfer_entry *e = container_of(node, struct transfer_entry, link);
        bool open = e->phase == PHASE_RUNS || e->phase == PHASE_REPLIED;
        if (open && e->transfer.virtual_ip && socket_progresses(e->fd, e->transfer.upload)) {
            seen = true;
            break;
        }
    }
    pthread_mutex_unlock(&lock);
    return seen;
}

/* --- new transfers -------------------------------------------------------------------------- */

void transfers_divert(const uint64_t *hosts, size_t count)
{
    pthread_mutex_lock(&lock);
    target_count = count < TRANSFERS_TARGETS_MAX ? count : TRANSFERS_TARGETS_MAX;
    memcpy(targets, hosts, target_count * sizeof(*hosts));
    pthread_mutex_unlock(&lock);
    atomic_store(&a_diverting, true);
}

void transfers_divert_end(void)
{
    atomic_store(&a_diverting, false);
}

bool transfers_diverting(void)
{
    return atomic_load(&a_diverting);
}

size_t transfers_targets(const struct conn *c, uint64_t out[TRANSFERS_TARGETS_MAX],
                         struct network *network_out)
{
    if (!transfers_diverting() || c->poll == NULL || c->poll->moving.address == NULL) {
        return 0;
    }
    *network_out = moving_network(c->poll->moving.address);
    pthread_mutex_lock(&lock);
    size_t count = target_count;
    target_turn++;
    for (size_t i = 0; i < count; i++) {
        out[i] = targets[(target_turn + i) % count];
    }
    pthread_mutex_unlock(&lock);
    return count;
}

void transfers_shut_out(bool shut)
{
    moving_shut_out(shut);
}

bool transfers_may_begin(void)
{
    return moving_any_awaited();
}
