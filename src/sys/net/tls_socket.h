/* The socket below a TLS session. OpenSSL reads and writes one record of 16 KiB at a time, and
 * each system call costs about as much as the cipher. This moves eight records with one call.
 * Thread: that of the session. */
#ifndef SYS_NET_TLS_SOCKET_H
#define SYS_NET_TLS_SOCKET_H

#include <stdbool.h>
#include <stddef.h>

#include <openssl/ssl.h>

enum {
    TLS_RECORD_BYTES = 16 << 10,
    TLS_GATHER_BYTES = 8 * TLS_RECORD_BYTES,
    TLS_WIRE_BYTES = TLS_GATHER_BYTES + 1024, /* with the records' headers and tags */
};

/* Lets @ssl use @fd, which stays the caller's. False: out of memory. */
bool tls_socket_attach(SSL *ssl, int fd);

/* How many plain bytes may be gathered now: whole records, and at most TLS_GATHER_BYTES.
 * @unsent_max is the socket's TCP_NOTSENT_LOWAT, or 0. */
size_t tls_socket_room(SSL *ssl, size_t unsent_max);
/* Until the next flush, the records that @ssl writes gather in @memory. None may be unsent. */
void tls_socket_gather(SSL *ssl, char memory[TLS_WIRE_BYTES]);
/* Sends the gathered records. Returns 0 if the kernel has all of them, or an errno. With EAGAIN the
 * rest was copied, and needs another flush. */
int tls_socket_flush(SSL *ssl);
size_t tls_socket_unsent(const SSL *ssl);

/* Bytes that were received, and that OpenSSL has not seen yet. They do not wake poll. */
size_t tls_socket_unread(const SSL *ssl);
/* The reader pauses, so no more memory is kept than those bytes need. */
void tls_socket_pause(SSL *ssl);

/* The memory that all sockets of the process hold for unsent and unread bytes. */
size_t tls_socket_memory(void);

#endif
