/* A connection as net.c, net/io.c, net/open.c and net/listen.c share it.
 *
 *   CONNECTING -> HANDSHAKE -> OPEN -> CLOSING (-> freed)
 *        `-----------`-------> FAILED -^
 * An accepted connection starts in HANDSHAKE or OPEN. Every state may go to CLOSING. */
#ifndef SYS_NET_CONN_H
#define SYS_NET_CONN_H

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <uv.h>

#include "sys/virtual_ip/moving.h"
#include "sys/net/tls.h"
#include "sys/net/tls_socket.h"
#include "tessera/base/assert.h"
#include "tessera/base/list.h"
#include "tessera/sys/net.h"

enum conn_state { CONN_CONNECTING, CONN_HANDSHAKE, CONN_OPEN, CONN_FAILED, CONN_CLOSING };

enum {
    NET_READ_BYTES = 64 << 10,        /* one read callback at most */
    NET_READ_TURN_BYTES = 256 << 10,  /* read from one connection in one turn of the loop */
    NET_WRITE_TURN_BYTES = 512 << 10, /* written to one connection in one turn of the loop */
    NET_CORK_BYTES = 64 << 10,
    NET_ADDRESSES_MAX = 8, /* tried for one name */
    NET_ADDRESS_TEXT = 64,
    NET_HANDSHAKE_MS = 10000,
    NET_USER_TIMEOUT_MS = 15000,
};

/* A socket with its poll handle; a failed connect attempt leaves it behind to close by itself. */
struct conn_poll {
    uv_poll_t uv;
    struct conn *conn;
    int fd;
    struct moving_socket moving;
};

struct conn_queue {
    struct conn_write *head, *tail;
};

union conn_address {
    struct sockaddr any;
    struct sockaddr_in in4;
    struct sockaddr_in6 in6;
    struct sockaddr_un un;
    struct sockaddr_storage storage;
};

/* net/handshake.c: accepted connections before their TLS handshake has ended, the oldest first. */
struct handshakes {
    struct list list;
    size_t count;
    uint16_t from[256]; /* how many, by hash of the address */
};

struct conn {
    enum conn_state state;
    struct loop *loop;
    uv_loop_t *uv;
    struct conn_poll *poll;
    int events;     /* what the poll handle waits for now */
    uv_idle_t idle; /* runs once in the next turn when kicked */
    bool kicked;
    unsigned handles; /* libuv objects which may still call back */
    struct timer timer;

    SSL *ssl;
    struct tls *tls;         /* held: its protocol name is used during the handshake */
    unsigned long ssl_error; /* of a failed handshake */
    bool read_wants_write, write_wants_read, handshake_wants_write;
    bool drained; /* the last TLS read emptied the socket */

    conn_read_cb read_cb;
    void *read_arg;
    bool reading;
    bool ended;       /* the reader knows of the end */
    bool read_again;  /* look for data in the next turn without waiting for the socket */
    int read_status;  /* kept back behind data that was read with it */
    int write_status; /* why nothing can be written any more */
    int ssl_status;   /* the session is broken for both directions */

    struct conn_queue queue, done;
    size_t pending;
    size_t unsent_max; /* conn_limit_unsent; 0: no limit */
    bool shutdown_wanted, shutdown_done;

    conn_connect_cb connect_cb;
    void *connect_arg;
    int connect_status; /* told by the next kick */
    bool connect_failed, connect_refused;
    char *server_name;
    struct name *name; /* while it waits for the addresses of this name */
    union conn_address addresses[NET_ADDRESSES_MAX];
    socklen_t address_sizes[NET_ADDRESSES_MAX];
    unsigned address_count, address_next;
    uint64_t deadline_ms;

    struct listener *listener; /* while its TLS handshake runs */
    struct list handshake_link;
    uint8_t handshake_from, handshake_extensions;
    struct conn_places *places; /* one of them is taken until conn_close */

    conn_close_cb close_cb;
    void *close_arg;
    bool is_unix, is_tls;
    char peer_address[NET_ADDRESS_TEXT], local_address[NET_ADDRESS_TEXT];
    char peer_name[TLS_NAME_MAX];
};

/* net.c */
struct conn *conn_new(struct loop *loop);
/* Take @fd (closed on failure too) into a poll handle. */
int conn_attach(struct conn *c, int fd);
void conn_detach(struct conn *c);
void conn_poll_cb(uv_poll_t *handle, int status, int events);
void conn_update(struct conn *c);
void conn_kick(struct conn *c);
/* One of the libuv objects counted in `handles` has called back for the last time. */
void conn_handle_gone(struct conn *c);
void conn_set_open(struct conn *c);

/* net/io.c: one attempt; a size, or TSR_EAGAIN, TSR_EEOF (read) or another code. */
long conn_io_read(struct conn *c, void *data, size_t size);
long conn_io_write(struct conn *c, const struct conn_write *req);
/* 0: the kernel has all that conn_io_write has taken. */
int conn_io_flush(struct conn *c);
int conn_io_shutdown(struct conn *c);
int conn_io_handshake(struct conn *c);
/* Describes the failed handshake of an accepted connection. False: the client did nothing wrong. */
bool conn_io_handshake_failure(const struct conn *c, int status, char out[ERR_MSG_SIZE]);
size_t conn_write_size(const struct conn_write *req);

/* net/handshake.c */
void handshakes_init(struct handshakes *h);
void handshakes_add(struct handshakes *h, struct conn *c);
void handshakes_remove(struct handshakes *h, struct conn *c);
struct conn *handshakes_first(const struct handshakes *h); /* NULL: none */
/* Who goes when there is no room: the oldest of the address that has the most. NULL: none. */
struct conn *handshakes_excess(const struct handshakes *h);

/* net/open.c */
void conn_connect_ready(struct conn *c);
void conn_handshake_step(struct conn *c);
int conn_handshake_start(struct conn *c, struct tls *tls);
void conn_set_addresses(struct conn *c);
void net_address_text(const union conn_address *a, char out[NET_ADDRESS_TEXT]);
int net_socket(int family, int *fd_out);
/* Split "host:port" or "[v6]:port"; host may be empty. */
int net_address_split(const char *address, char *host, size_t host_size, char *port,
                      size_t port_size);
int net_address_unix(const char *address, union conn_address *out, socklen_t *size_out);
bool net_address_literal(const char *host, const char *port, union conn_address *out,
                         socklen_t *size_out);

/* net/bind.c: a socket that listens. */
struct net_bound {
    int fd;     /* -1: none */
    bool later; /* the machine may not have the address yet */
    struct held_address *held;
    unsigned port;                                          /* of a TCP address */
    char path[sizeof(((struct sockaddr_un *)0)->sun_path)]; /* of a local socket, else "" */
};
/* On failure @err names @address, the reason, and what to do where that is known. TSR_EEXIST: it is
 * in use; TSR_EUNAVAILABLE: this machine does not have it, which may change without an operator;
 * TSR_EINVAL, TSR_EFORBIDDEN: the setting has to change; others as from the system. Blocks where
 * the address has a name. Any thread. */
int net_bind(const char *address, struct net_bound *out, struct err *err);
void net_unbind(struct net_bound *b);

/* net/listen.c */
void listener_handshake_done(struct conn *c, int status);

#endif
