/* The outside world, part 4: stream connections (TCP or Unix socket, plain or TLS) on a libuv loop.
 *
 * Used by http/ and peer/ only; the simulator replaces peer/'s interface, not this one.
 * Life: open/accept -> read and write -> conn_close.
 *
 * Rules: callbacks run on the loop's thread, never inside the call that starts them. After
 * conn_close no callback but the close callback runs; pending writes get TSR_ECANCELED first.
 * Thread: that of the loop. */
#ifndef TESSERA_SYS_NET_H
#define TESSERA_SYS_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "tessera/base/err.h"
#include "tessera/sys/loop.h"

struct conn;
struct listener;
struct tls; /* a TLS context: certificate, key, trusted authorities; reference counted */

/* --- TLS contexts --------------------------------------------------------------------------- */
enum tls_role { TLS_SERVER, TLS_CLIENT };
struct tls_options {
    enum tls_role role;
    const char *cert_pem, *key_pem; /* PEM text; NULL for a client without certificate */
    const char *ca_pem; /* trusted authorities; NULL = trust nothing / system store off */
    /* Certificates of single peers that are accepted although nobody whom we trust has signed them.
     * A peer is known by its name and its key. NULL or "": none. */
    const char *known_pem;
    bool system_store; /* client: trust the system's authorities too */
    bool verify_peer;  /* server: demand and check a client certificate */
    bool any_time;     /* a certificate counts before it begins and after it has ended, too */
    const char *alpn;  /* one protocol name, or NULL */
};
/* TLS 1.2+ with session tickets for servers. Returns 0 or TSR_EINVAL with details. Any thread. */
int tls_new(const struct tls_options *options, struct tls **tls_out, struct err *err);
void tls_ref(struct tls *tls);
void tls_unref(struct tls *tls);
/* The certificate that is shown first, as PEM text, to be freed. NULL: there is none. Any thread.
 */
char *tls_shown(const struct tls *tls);

/* --- connections ---------------------------------------------------------------------------- */
/* @status 0: @size > 0 bytes at @data, valid during the call; TSR_EEOF: orderly end; else broken.
 * After an end no further read callback comes; the owner still closes. */
typedef void (*conn_read_cb)(struct conn *c, void *arg, int status, const void *data, size_t size);

struct conn_write;
typedef void (*conn_write_cb)(struct conn_write *req, int status);
/* A write: belongs to the caller, with all its memory, until the callback. */
struct conn_write {
    struct conn_write *next;
    conn_write_cb cb;
    struct iovec iov[4];
    unsigned iov_count;
    /* or a file range (iov_count 0): the pages should be in the cache already */
    int fd;
    int64_t offset;
    size_t size;
    /* private */
    size_t done;
    int status;
};

typedef void (*conn_connect_cb)(struct conn *c, void *arg, int status);
typedef void (*conn_close_cb)(struct conn *c, void *arg);
typedef void (*conn_accept_cb)(struct listener *l, void *arg, struct conn *c);

/* Connect to "host:port", "[v6]:port" or "unix:/path"; numeric or resolved. With @tls the callback
 * comes after the handshake; @server_name is checked against the certificate (NULL: chain only).
 * Returns 0 (callback will come exactly once, at most @timeout_ms later) or TSR_EINVAL, TSR_ENOMEM,
 * with nothing to close. When @cb tells a failure the owner still calls conn_close.
 * @cb status: 0; TSR_ECONNECT (every address failed, unknown name); TSR_ETIMEOUT; TSR_EUNAUTHORIZED
 *   (we do not trust the certificate or its name); TSR_EPROTO, TSR_EIO (handshake refused or cut).
 *   With TLS 1.3 a server that does not trust our certificate says so after the callback: the
 * reader then gets TSR_EPROTO. */
int conn_open(struct loop *loop, const char *address, struct tls *tls, const char *server_name,
              uint64_t timeout_ms, conn_connect_cb cb, void *arg, struct conn **conn_out);
/* After conn_open has failed: whether the machine answered that nothing listens on that port. */
bool conn_refused(const struct conn *c);

/* Start or resume reading. Pausing is how back-pressure works. */
void conn_read_start(struct conn *c, conn_read_cb cb, void *arg);
void conn_read_stop(struct conn *c);
/* Queue a write; completions come in order. */
void conn_write(struct conn *c, struct conn_write *req);
/* End a queued write early: its memory is the caller's again, and *cut_out bytes at its end are not
 * sent. The few before them are copied to *copy_out, to be freed after the callback (NULL: none, or
 * it is a file). TSR_ENOMEM: nothing changed. */
int conn_write_shorten(struct conn *c, struct conn_write *req, void **copy_out, size_t *cut_out);
/* The same, but all the rest is copied and sent. */
int conn_write_detach(struct conn *c, struct conn_write *req, void **copy_out);
/* Bytes queued and not yet handed to the kernel. */
size_t conn_pending(const struct conn *c);
/* These and the bytes that the kernel holds until the other side has acknowledged them, which
 * include the overhead of TLS. The kernel may hold megabytes, so only this number shows whether a
 * slow connection moves. */
size_t conn_unacknowledged(const struct conn *c);
/* Makes TCP send a lost packet again after 50 ms instead of 200 ms, and wait a second at most. The
 * connection must be open. This has no effect on Linux before 6.15. */
void conn_resend_soon(struct conn *c);
/* Lets the kernel hold only so many unsent bytes, so that a write ends when it has nearly left. */
void conn_limit_unsent(struct conn *c, int bytes);
/* For a connection whose owner finds out by itself whether the other side is alive. An outgoing
 * connection breaks when the other side takes no data for 15 s. This lifts that limit for an open
 * one. */
void conn_be_patient(struct conn *c);
/* Tell the other side that no more comes (FIN, TLS close_notify), after queued writes. */
void conn_shutdown(struct conn *c);
/* Give up the connection; @cb (may be NULL) runs later, after which @c is gone. */
void conn_close(struct conn *c, conn_close_cb cb, void *arg);

bool conn_is_tls(const struct conn *c);
/* "192.0.2.1:1234"; "" for Unix sockets. */
const char *conn_peer_address(const struct conn *c);
/* Local address, as "ip:port". */
const char *conn_local_address(const struct conn *c);
/* Common name of the verified peer certificate, or NULL. */
const char *conn_peer_name(const struct conn *c);
/* Unix sockets: uid/gid of the other process (SO_PEERCRED). TSR_ENOTSUP otherwise. */
int conn_peer_cred(const struct conn *c, unsigned *uid_out, unsigned *gid_out);
/* SHA-256 of the peer's certificate chain's last (authority) certificate and of the leaf, as shown
 * in the handshake. Client with a context that verifies nothing may pin by these. The
 * authority counts only if it really signed the leaf: TSR_EUNAUTHORIZED otherwise; TSR_ENOTSUP
 * without TLS, TSR_ENOENT without a certificate. */
int conn_peer_fingerprints(const struct conn *c, uint8_t leaf_out[32], uint8_t root_out[32]);

/* Connections that were accepted at a virtual IP end when it moves. Before a planned move, their
 * owner gets a moment to finish what it has begun. Other connections ignore the next two calls. */

/* A request has begun or ended on @c. A planned move waits only for recent ones. */
void conn_set_busy(struct conn *c, bool busy);
/* Whether the address of @c is about to move, so that no further request should begin on it. */
bool conn_is_leaving(const struct conn *c);

/* Listen; several loops may listen on one TCP address (SO_REUSEPORT). New connections have finished
 * their TLS handshake (at most 10 s) before @cb. "unix:/path" replaces a stale socket, mode 0660.
 * "later:192.0.2.1:443" is an address that the machine may get, lose and get again meanwhile.
 * TSR_EEXIST: address in use. */
int listener_open(struct loop *loop, const char *address, struct tls *tls, conn_accept_cb cb,
                  void *arg, struct listener **listener_out, struct err *err);
/* Connections that listeners of one loop may hold between them, from accept to conn_close. Without
 * a place a new one is closed at once, unless TLS handshakes in progress take more than their
 * share: then one of those goes. */
struct conn_places {
    size_t taken, max;
};
/* @places outlives the listener and its connections. */
void listener_set_places(struct listener *l, struct conn_places *places);
/* With TLS: what a client is sent before its connection is closed when it begins with a plain HTTP
 * request (GET, HEAD, POST, PUT). @answer is static text. */
void listener_set_plain_answer(struct listener *l, const char *answer);
/* @cb gets the listener's argument. It is not called for a probe that only opens the port. */
typedef void (*listener_failure_cb)(void *arg, const char *peer, const char *cause);
void listener_on_failed_handshake(struct listener *l, listener_failure_cb cb);
/* The port really bound (address with port 0). */
unsigned listener_port(const struct listener *l);
/* New connections use another certificate from now on. */
void listener_set_tls(struct listener *l, struct tls *tls);
void listener_close(struct listener *l);

#endif
