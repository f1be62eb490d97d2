/* Sockets that listen: TCP addresses, which this process may hold several times, and local sockets.
 *
 * An operator reads the reason of each failure, so it is made where the system's own error is
 * known. On a machine whose kernel has no IPv6, "all addresses" ([::]) are those of IPv4. */
#include "sys/net/conn.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/sys/inherited.h"
#include "tessera/sys/port.h"

enum { LISTEN_BACKLOG = 1024 };

/* A TCP address that listeners of this process hold. SO_REUSEPORT would also let a second process
 * of the same user in, which then silently gets half of our clients: so the first listener makes
 * sure that the address is free, and the others find it here. */
struct held_address {
    struct list link;
    union conn_address address;
    unsigned count;
};
static struct list held_addresses = {&held_addresses, &held_addresses};
static pthread_mutex_t held_lock = PTHREAD_MUTEX_INITIALIZER;
static const char later_form[] = "later:"; /* before an address that the machine may not have yet */

/* --- reasons -------------------------------------------------------------------------------- */

/* The code and the reason of a system call that failed with @errnum for an address of @family. */
static int refused(int errnum, int family, struct err *why)
{
    switch (errnum) {
    case EADDRINUSE:
        return err_set(why, TSR_EEXIST,
                       family == AF_UNIX ? "address in use"
                                         : "address in use: `ss -ltnp` shows by which program");
    case EAFNOSUPPORT:
        return err_set(why, TSR_EINVAL, "%s is off in this machine's kernel: %s",
                       family == AF_INET6 ? "IPv6" : "IPv4",
                       family == AF_INET6 ? "set an IPv4 address, or 0.0.0.0 for all of them"
                                          : "set an IPv6 address, or [::] for all of them");
    case EADDRNOTAVAIL:
        return err_set(why, TSR_EUNAVAILABLE,
                       "no network interface of this machine has that address now");
    case EACCES:
    case EPERM:
        return err_set(why, TSR_EFORBIDDEN,
                       family == AF_UNIX ? "this user may not make a socket there"
                                         : "this user may not use that port");
    default:
        break;
    }
    int status = err_from_errno(errnum);
    /* Where the network refuses, neither a disk nor a version is at fault. */
    bool other = status == TSR_EIO || status == TSR_ENOTSUP;
    status = other && family != AF_UNIX ? TSR_EINVAL : status;
    return err_set(why, status, "%s", strerror(errnum));
}

static int unresolved(const char *host, int code, struct err *why)
{
    if (code == EAI_SYSTEM) {
        return refused(errno, AF_INET, why);
    }
    if (code == EAI_MEMORY) {
        return err_set(why, TSR_ENOMEM, "out of memory");
    }
    bool later = code == EAI_AGAIN;
    return err_set(why, later ? TSR_EUNAVAILABLE : TSR_EINVAL,
                   "the name %.100s has no address%s: %s", host, later ? " at present" : "",
                   gai_strerror(code));
}

/* --- TCP ------------------------------------------------------------------------------------ */

/* Compared as text: equal addresses have equal texts, padding is no part of it. */
static struct held_address *held_find(const union conn_address *a)
{
    char wanted[NET_ADDRESS_TEXT];
    char text[NET_ADDRESS_TEXT];
    net_address_text(a, wanted);
    list_each(node, &held_addresses)
    {
        struct held_address *h = container_of(node, struct held_address, link);
        net_address_text(&h->address, text);
        if (strcmp(text, wanted) == 0) {
            return h;
        }
    }
    return NULL;
}

static void held_release(struct held_address *h)
{
    if (h == NULL) {
        return;
    }
    pthread_mutex_lock(&held_lock);
    if (--h->count == 0) {
        list_remove(&h->link);
        free(h);
    }
    pthread_mutex_unlock(&held_lock);
}

/* Whether the machine has the address now does not matter then. */
static void bind_later(int fd, int family)
{
    int on = 1;
    (void)setsockopt(fd, family == AF_INET6 ? IPPROTO_IPV6 : IPPROTO_IP,
                     family == AF_INET6 ? IPV6_FREEBIND : IP_FREEBIND, &on, sizeof on);
}

static int socket_bind(const struct net_bound *b, const union conn_address *a, socklen_t size,
                       bool shared, int *fd_out, struct err *why)
{
    int fd;
    int on = 1, off = 0;
    int family = a->any.sa_family;
    if (net_socket(family, &fd) != 0) {
        return refused(errno, family, why);
    }
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (family == AF_INET6) {
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (shared) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    }
    if (b->later) {
        bind_later(fd, family);
    }
    if (bind(fd, &a->any, size) != 0) {
        int status = refused(errno, family, why);
        close(fd);
        return status;
    }
    *fd_out = fd;
    return 0;
}

static int tcp_bind_locked(struct net_bound *b, union conn_address *a, socklen_t size,
                           struct err *why)
{
    b->held = held_find(a);
    bool any_port = a->in4.sin_port == 0; /* at the same place in v4 and v6 */
    if (b->held == NULL && !any_port) {
        int probe = -1;
        int status = socket_bind(b, a, size, false, &probe, why);
        if (status != 0) {
            return status;
        }
        status = listen(probe, 1) == 0 ? 0 : refused(errno, a->any.sa_family, why);
        close(probe);
        if (status != 0) {
            return status;
        }
    }
    int status = socket_bind(b, a, size, true, &b->fd, why);
    if (status != 0) {
        b->held = NULL;
        return status;
    }
    getsockname(b->fd, &a->any, &size);
    if (b->held == NULL) {
        b->held = calloc(1, sizeof *b->held);
        if (b->held == NULL) {
            return err_set(why, TSR_ENOMEM, "out of memory");
        }
        b->held->address = *a;
        list_push(&held_addresses, &b->held->link);
    }
    b->held->count++;
    b->port = ntohs(a->in4.sin_port);
    return 0;
}

static int tcp_bind(struct net_bound *b, union conn_address *a, socklen_t size, struct err *why)
{
    pthread_mutex_lock(&held_lock);
    int status = tcp_bind_locked(b, a, size, why);
    pthread_mutex_unlock(&held_lock);
    return status;
}

/* Whether the kernel has no IPv6 at all, while @host stands for every address of the machine. */
static bool only_v4(const char *host)
{
    int fd;
    if (strcmp(host, "::") != 0) {
        return false;
    }
    if (net_socket(AF_INET6, &fd) != 0) {
        return errno == EAFNOSUPPORT;
    }
    close(fd);
    return false;
}

/* Blocking for a name; listeners are opened at start, with addresses as a rule. */
static int listen_address(const char *text, union conn_address *out, socklen_t *size_out,
                          struct err *why)
{
    char host[256];
    char port[8];
    if (net_address_split(text, host, sizeof host, port, sizeof port) != 0) {
        return err_set(why, TSR_EINVAL, "that is not an address and a port");
    }
    if (only_v4(host)) {
        static atomic_flag logged = ATOMIC_FLAG_INIT; /* one listener a worker */
        if (!atomic_flag_test_and_set(&logged)) {
            log_info("net", "IPv6 is off in this machine's kernel: %s is all IPv4 addresses", text);
        }
        str_copy(host, sizeof host, "0.0.0.0");
    }
    if (host[0] == 0 || strcmp(host, "*") == 0) {
        str_copy(host, sizeof host, "0.0.0.0");
    }
    if (net_address_literal(host, port, out, size_out)) {
        return 0;
    }
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *found = NULL;
    int code = getaddrinfo(host, port, &hints, &found);
    if (code != 0) {
        return unresolved(host, code, why);
    }
    bool fits = found->ai_addrlen <= sizeof *out;
    if (fits) {
        memcpy(out, found->ai_addr, found->ai_addrlen);
        *size_out = found->ai_addrlen;
    }
    freeaddrinfo(found);
    return fits ? 0 : err_set(why, TSR_EINVAL, "that is not an address of IPv4 or IPv6");
}

int port_try(const char *address, struct err *why)
{
    union conn_address a;
    socklen_t size;
    int fd = -1;
    int status = listen_address(address, &a, &size, why);
    if (status == 0) {
        status = socket_bind(&(struct net_bound){0}, &a, size, false, &fd, why);
    }
    if (status == 0) {
        close(fd);
    }
    return status;
}

/* --- local sockets -------------------------------------------------------------------------- */

/* A socket file that nobody listens on is a leftover of a process that died. */
static int unix_clear_stale(const union conn_address *a, socklen_t size, struct err *why)
{
    struct stat st;
    int fd;
    if (lstat(a->un.sun_path, &st) != 0) {
        return 0;
    }
    if (!S_ISSOCK(st.st_mode)) {
        return err_set(why, TSR_EEXIST, "there is a file of another kind: its address is in use");
    }
    if (net_socket(AF_UNIX, &fd) != 0) {
        return refused(errno, AF_UNIX, why);
    }
    bool alive = connect(fd, &a->any, size) == 0 || errno == EAGAIN;
    close(fd);
    if (alive) {
        return refused(EADDRINUSE, AF_UNIX, why);
    }
    return unlink(a->un.sun_path) == 0 || errno == ENOENT ? 0 : refused(errno, AF_UNIX, why);
}

static int unix_bind(struct net_bound *b, const union conn_address *a, socklen_t size,
                     struct err *why)
{
    int status = unix_clear_stale(a, size, why);
    if (status != 0) {
        return status;
    }
    if (net_socket(AF_UNIX, &b->fd) != 0) {
        return refused(errno, AF_UNIX, why);
    }
    /* Before bind, so that the file never stands there with a wider mode. */
    if (fchmod(b->fd, 0660) != 0 || bind(b->fd, &a->any, size) != 0) {
        return refused(errno, AF_UNIX, why);
    }
    str_copy(b->path, sizeof b->path, a->un.sun_path);
    return chmod(b->path, 0660) == 0 ? 0 : refused(errno, AF_UNIX, why);
}

/* --- sockets of the service manager --------------------------------------------------------- */

/* The listener gets a duplicate, so that the socket is still there when the program executes itself
 * again. */
static int adopt(const char *number, struct net_bound *b, struct err *err)
{
    int64_t fd = -1;
    int listens = 0;
    socklen_t size = sizeof listens;
    if (str_to_i64(number, 0, INT32_MAX, &fd) != 0 ||
        getsockopt((int)fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) != 0 || !listens) {
        return err_set(err, TSR_EINVAL,
                       "file descriptor %s of the service manager is not a listening socket",
                       number);
    }
    if (fcntl((int)fd, F_SETFL, O_NONBLOCK) != 0 ||
        (b->fd = fcntl((int)fd, F_DUPFD_CLOEXEC, 0)) < 0) {
        return refused(errno, AF_INET, err);
    }
    return 0;
}

/* --- calls ---------------------------------------------------------------------------------- */

void net_unbind(struct net_bound *b)
{
    if (b->fd >= 0) {
        close(b->fd);
    }
    held_release(b->held);
    b->fd = -1;
    b->held = NULL;
}

/* The error's id is the address, or as much of its end as fits, which has the port. */
static int cannot_listen(const char *address, int status, const struct err *why, struct err *err)
{
    size_t size = strlen(address);
    (void)err_set(err, status, "cannot listen on %.120s: %.110s", address, why->msg);
    if (err != NULL) {
        (void)str_copy(err->id, sizeof(err->id),
                       address + (size < ERR_ID_SIZE ? 0 : size - (ERR_ID_SIZE - 1)));
    }
    return status;
}

int net_bind(const char *address, struct net_bound *out, struct err *err)
{
    union conn_address a;
    socklen_t size;
    struct err why = {0};
    *out = (struct net_bound){.fd = -1, .later = str_starts(address, later_form)};
    if (str_starts(address, INHERITED_ADDRESS)) {
        return adopt(address + strlen(INHERITED_ADDRESS), out, err);
    }
    address += out->later ? strlen(later_form) : 0;
    int status = net_address_unix(address, &a, &size);
    if (status == 0) {
        status = unix_bind(out, &a, size, &why);
    } else if (status == TSR_ENOENT) {
        status = listen_address(address, &a, &size, &why);
        status = status == 0 ? tcp_bind(out, &a, size, &why) : status;
    } else {
        (void)err_set(&why, status, "the path is empty or too long");
    }
    if (status == 0 && listen(out->fd, LISTEN_BACKLOG) != 0) {
        status = refused(errno, a.any.sa_family, &why);
    }
    if (status != 0) {
        if (out->path[0] != 0) {
            unlink(out->path);
        }
        net_unbind(out);
        return cannot_listen(address, status, &why, err);
    }
    return 0;
}
