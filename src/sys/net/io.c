/* Moves bytes between one connection and the kernel, with or without TLS.
 *
 * Each function tries once and never blocks. TLS may need to write in order to read (key update),
 * and the reverse. These needs are noted for conn_update. */
#include "sys/net/conn.h"

#include <errno.h>
#include <linux/sockios.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <openssl/err.h>

enum { IO_PIECE_BYTES = 64 << 10 };

static int io_error(int errnum)
{
    if (errnum == EAGAIN || errnum == EWOULDBLOCK) {
        return TSR_EAGAIN;
    }
    return errnum == ETIMEDOUT ? TSR_ETIMEOUT : TSR_EIO;
}

size_t conn_write_size(const struct conn_write *req)
{
    if (req->iov_count == 0) {
        return req->size;
    }
    size_t size = 0;
    for (unsigned i = 0; i < req->iov_count; i++) {
        size += req->iov[i].iov_len;
    }
    return size;
}

/* --- plain ---------------------------------------------------------------------------------- */

static long plain_read(struct conn *c, void *data, size_t size)
{
    for (;;) {
        ssize_t n = recv(c->poll->fd, data, size, 0);
        if (n > 0) {
            return n;
        }
        if (n == 0) {
            return TSR_EEOF;
        }
        if (errno != EINTR) {
            return io_error(errno);
        }
    }
}

/* The unsent part of @req as an array for sendmsg. */
static unsigned iov_left(const struct conn_write *req, struct iovec out[4])
{
    size_t skip = req->done;
    unsigned count = 0;
    for (unsigned i = 0; i < req->iov_count; i++) {
        struct iovec v = req->iov[i];
        if (skip >= v.iov_len) {
            skip -= v.iov_len;
            continue;
        }
        v.iov_base = (char *)v.iov_base + skip;
        v.iov_len -= skip;
        skip = 0;
        out[count++] = v;
    }
    return count;
}

/* Replaces the unsent part of @req with a copy of its first @limit bytes. */
static int copy_rest(struct conn *c, struct conn_write *req, size_t limit, void **copy_out,
                     size_t *cut_out)
{
    struct iovec left[4];
    unsigned count = iov_left(req, left);
    size_t size = 0;
    *copy_out = NULL;
    *cut_out = 0;
    if (count == 0) {
        return 0;
    }
    char *copy = malloc(limit);
    if (copy == NULL) {
        return TSR_ENOMEM;
    }
    for (unsigned i = 0; i < count; i++) {
        size_t room = limit - size;
        size_t n = left[i].iov_len < room ? left[i].iov_len : room;
        memcpy(copy + size, left[i].iov_base, n);
        size += n;
        *cut_out += left[i].iov_len - n;
    }
    /* The part that was sent is not read any more, but it still counts. */
    req->iov[0] = (struct iovec){NULL, req->done};
    req->iov[1] = (struct iovec){copy, size};
    req->iov_count = 2;
    c->pending -= *cut_out;
    *copy_out = copy;
    return 0;
}

/* OpenSSL may already have seen the next record of what is left, and must see the same bytes
 * again. */
int conn_write_shorten(struct conn *c, struct conn_write *req, void **copy_out, size_t *cut_out)
{
    return copy_rest(c, req, TLS_RECORD_BYTES, copy_out, cut_out);
}

int conn_write_detach(struct conn *c, struct conn_write *req, void **copy_out)
{
    size_t cut;
    return copy_rest(c, req, conn_write_size(req) - req->done, copy_out, &cut);
}

size_t conn_unacknowledged(const struct conn *c)
{
    int held = 0;
    if (c->poll == NULL || ioctl(c->poll->fd, SIOCOUTQ, &held) != 0) {
        return conn_pending(c);
    }
    return conn_pending(c) + (size_t)held;
}

static long plain_write(struct conn *c, const struct conn_write *req)
{
    for (;;) {
        ssize_t n;
        if (req->iov_count > 0) {
            struct iovec iov[4];
            struct msghdr msg = {.msg_iov = iov};
            msg.msg_iovlen = iov_left(req, iov);
            n = sendmsg(c->poll->fd, &msg, MSG_NOSIGNAL);
        } else {
            off_t offset = (off_t)(req->offset + (int64_t)req->done);
            size_t left = req->size - req->done;
            n = sendfile(c->poll->fd, req->fd, &offset,
                         left < NET_WRITE_TURN_BYTES ? left : NET_WRITE_TURN_BYTES);
            if (n == 0) {
                return TSR_EIO; /* the file is shorter than promised */
            }
        }
        if (n >= 0) {
            return n;
        }
        if (errno != EINTR) {
            return io_error(errno);
        }
    }
}

/* --- TLS ------------------------------------------------------------------------------------ */

static int protocol_error(void)
{
    switch (ERR_GET_REASON(ERR_peek_error())) {
    case SSL_R_UNEXPECTED_EOF_WHILE_READING: /* an attacker could also cut the connection */
        return TSR_EIO;
    case SSL_R_HTTP_REQUEST: /* the client believes that this port has no TLS */
        return TSR_ENOTSUP;
    default: /* mostly an alert about our certificate */
        return TSR_EPROTO;
    }
}

/* The reason why an SSL call returned @result: TSR_EAGAIN with *wants_write set, TSR_EEOF, or a
 * final error. */
static int tls_status(struct conn *c, int result, bool *wants_write)
{
    int errnum = errno;
    switch (SSL_get_error(c->ssl, result)) {
    case SSL_ERROR_WANT_READ:
        *wants_write = false;
        return TSR_EAGAIN;
    case SSL_ERROR_WANT_WRITE:
        *wants_write = true;
        return TSR_EAGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return TSR_EEOF;
    case SSL_ERROR_SYSCALL:
        c->ssl_status = errnum == ETIMEDOUT ? TSR_ETIMEOUT : TSR_EIO;
        break;
    default:
        c->ssl_status = protocol_error();
        break;
    }
    ERR_clear_error();
    return c->ssl_status;
}

/* Fills @data from as many records as there are. If an error follows some bytes, it is reported by
 * the next call. */
static long tls_read(struct conn *c, void *data, size_t size)
{
    size_t total = 0;
    c->drained = false;
    if (c->read_status != 0) {
        return c->read_status;
    }
    if (c->ssl_status != 0) {
        return c->ssl_status;
    }
    while (total < size) {
        size_t n = 0;
        ERR_clear_error();
        int result = SSL_read_ex(c->ssl, (char *)data + total, size - total, &n);
        if (result == 1) {
            c->read_wants_write = false;
            total += n;
            if (n < TLS_RECORD_BYTES && !SSL_has_pending(c->ssl) &&
                tls_socket_unread(c->ssl) == 0) {
                c->drained = true; /* a read for a whole record returned less */
                return (long)total;
            }
            continue;
        }
        int status = tls_status(c, result, &c->read_wants_write);
        if (status == TSR_EAGAIN) {
            c->drained = true;
        } else {
            c->read_status = status;
        }
        return total > 0 ? (long)total : status;
    }
    return (long)total;
}

/* Writes one record. With some ciphers OpenSSL would take several, and then refuse a retry that
 * offers fewer. */
static long tls_write_bytes(struct conn *c, const void *data, size_t size)
{
    size_t n = 0;
    ERR_clear_error();
    int result = SSL_write_ex(c->ssl, data, size < TLS_RECORD_BYTES ? size : TLS_RECORD_BYTES, &n);
    if (result == 1) {
        c->write_wants_read = false;
        return (long)n;
    }
    bool wants_write = true;
    int status = tls_status(c, result, &wants_write);
    c->write_wants_read = status == TSR_EAGAIN && !wants_write;
    return status == TSR_EEOF ? TSR_EIO : status;
}

/* Several small pieces go into one record. The bytes depend on req->done only, so that a retry
 * after WANT_WRITE shows OpenSSL the same ones. */
static long tls_write_iov(struct conn *c, const struct conn_write *req)
{
    struct iovec iov[4] = {0};
    unsigned count = iov_left(req, iov);
    if (count == 1 || iov[0].iov_len >= TLS_RECORD_BYTES) {
        return tls_write_bytes(c, iov[0].iov_base, iov[0].iov_len);
    }
    char record[TLS_RECORD_BYTES];
    size_t size = 0;
    for (unsigned i = 0; i < count && size < sizeof record; i++) {
        size_t n = iov[i].iov_len < sizeof record - size ? iov[i].iov_len : sizeof record - size;
        memcpy(record + size, iov[i].iov_base, n);
        size += n;
    }
    return tls_write_bytes(c, record, size);
}

static long file_piece(const struct conn_write *req, char *data, size_t size)
{
    for (;;) {
        ssize_t n = pread(req->fd, data, size, (off_t)(req->offset + (int64_t)req->done));
        if (n > 0) {
            return n;
        }
        if (n == 0 || errno != EINTR) {
            return TSR_EIO;
        }
    }
}

static long tls_write_file(struct conn *c, const struct conn_write *req, size_t limit)
{
    char piece[IO_PIECE_BYTES];
    size_t left = req->size - req->done;
    left = left < limit ? left : limit;
    long got = file_piece(req, piece, left < sizeof piece ? left : sizeof piece);
    if (got < 0) {
        return got;
    }
    size_t done = 0;
    while (done < (size_t)got) {
        long n = tls_write_bytes(c, piece + done, (size_t)got - done);
        if (n == TSR_EAGAIN && done > 0) {
            break;
        }
        if (n < 0) {
            return n;
        }
        done += (size_t)n;
    }
    return (long)done;
}

/* Writes one record, or of a file several with up to @limit bytes. */
static long tls_write_next(struct conn *c, const struct conn_write *req, size_t limit)
{
    return req->iov_count > 0 ? tls_write_iov(c, req) : tls_write_file(c, req, limit);
}

static int tls_flush(struct conn *c)
{
    int error = tls_socket_flush(c->ssl);
    int status = error != 0 ? io_error(error) : 0;
    if (status == TSR_EAGAIN) {
        c->write_wants_read = false;
    } else if (status != 0) {
        c->ssl_status = status;
    }
    return status;
}

/* Encrypts up to @room bytes, and sends their records with one system call. */
static long tls_write_gathered(struct conn *c, const struct conn_write *req, size_t room)
{
    char records[TLS_WIRE_BYTES];
    struct conn_write rest = *req;
    size_t size = conn_write_size(req), end = req->done + room;
    long n = 0;
    tls_socket_gather(c->ssl, records);
    while (n >= 0 && rest.done < size && rest.done + TLS_RECORD_BYTES <= end) {
        n = tls_write_next(c, &rest, end - rest.done);
        rest.done += n > 0 ? (size_t)n : 0;
    }
    int status = tls_flush(c);
    if (status != 0 && status != TSR_EAGAIN) {
        return status;
    }
    return rest.done > req->done ? (long)(rest.done - req->done) : n;
}

static long tls_write(struct conn *c, const struct conn_write *req)
{
    int status = c->ssl_status != 0 ? c->ssl_status : tls_flush(c);
    if (status != 0) {
        return status;
    }
    bool large = conn_write_size(req) - req->done > TLS_RECORD_BYTES;
    size_t room = large ? tls_socket_room(c->ssl, c->unsent_max) : 0;
    return room > TLS_RECORD_BYTES ? tls_write_gathered(c, req, room)
                                   : tls_write_next(c, req, IO_PIECE_BYTES);
}

/* --- either --------------------------------------------------------------------------------- */

long conn_io_read(struct conn *c, void *data, size_t size)
{
    return c->ssl != NULL ? tls_read(c, data, size) : plain_read(c, data, size);
}

long conn_io_write(struct conn *c, const struct conn_write *req)
{
    return c->ssl != NULL ? tls_write(c, req) : plain_write(c, req);
}

int conn_io_flush(struct conn *c)
{
    return c->ssl != NULL ? tls_flush(c) : 0;
}

/* Sends close_notify, and then FIN. TSR_EAGAIN: try again when the socket accepts data. */
int conn_io_shutdown(struct conn *c)
{
    if (c->ssl != NULL && c->ssl_status == 0) {
        ERR_clear_error();
        int result = SSL_shutdown(c->ssl);
        if (result < 0) {
            bool wants_write = true;
            int status = tls_status(c, result, &wants_write);
            if (status == TSR_EAGAIN && wants_write) {
                return TSR_EAGAIN;
            }
        }
    }
    return shutdown(c->poll->fd, SHUT_WR) == 0 ? 0 : TSR_EIO;
}

int conn_io_handshake(struct conn *c)
{
    ERR_clear_error();
    int result = SSL_do_handshake(c->ssl);
    if (result == 1) {
        c->handshake_wants_write = false;
        return 0;
    }
    c->ssl_error = ERR_peek_error();
    int status = tls_status(c, result, &c->handshake_wants_write);
    if (status == TSR_EAGAIN) {
        return status;
    }
    return SSL_get_verify_result(c->ssl) != X509_V_OK ? TSR_EUNAUTHORIZED : status;
}

static const char *handshake_failure(const struct conn *c, int status)
{
    switch (ERR_GET_REASON(c->ssl_error)) {
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
        return "The client refused this host's certificate in the TLS handshake";
    case SSL_R_HTTP_REQUEST:
        return "The client used http:// instead of https://";
    default:
        break;
    }
    if (status == TSR_EPROTO) {
        return "The TLS handshake failed";
    }
    bool saw_certificate = SSL_get_pending_cipher(c->ssl) != NULL;
    if (!saw_certificate || status == TSR_ECANCELED || status == TSR_EBUSY) {
        return NULL;
    }
    /* A client that refuses a certificate hangs up. Silence points to the network instead. */
    return status == TSR_ETIMEOUT
               ? "The client did not finish the TLS handshake, as when packets get lost"
               : "The client left the TLS handshake, and may not trust this host's certificate";
}

bool conn_io_handshake_failure(const struct conn *c, int status, char out[ERR_MSG_SIZE])
{
    const char *failure = handshake_failure(c, status);
    if (failure == NULL) {
        return false;
    }
    const char *detail = ERR_reason_error_string(c->ssl_error);
    (void)snprintf(out, ERR_MSG_SIZE, "%s: %s.", failure,
                   detail != NULL ? detail : err_text(status));
    return true;
}
