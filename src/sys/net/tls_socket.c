/* A host may have thousands of slow or idle connections, so none owns a large buffer.
 *
 * An encrypted record cannot be taken back, and what the kernel refuses must be kept. So a writer
 * first asks the kernel for its room, and gathers no more than that. A reader gets a buffer only
 * while its reads come back full, and frees it as soon as it is empty.
 *
 * The room is only an estimate, and a reader may pause at any time. So the memory of all sockets
 * has a limit as well, above which they move one record at a time. */
#include "sys/net/tls_socket.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "tessera/base/assert.h"

enum { MEMORY_MAX = 8 << 20 };

/* The bytes from `start` to `end` are waiting. There is no memory while none are. */
struct backlog {
    char *data;
    size_t start, end, capacity;
};

struct tls_socket {
    int fd;
    struct backlog unread, unsent;
    bool reads_in_bulk, at_end;
    char *gathered; /* the writer's memory; NULL: records go straight to the kernel */
    size_t gathered_size;
    size_t room; /* that the kernel had when it was last asked, less what was sent since */
};

static atomic_size_t all_memory;

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static size_t left_of(size_t limit, size_t used)
{
    return limit - smaller(limit, used);
}

static struct tls_socket *socket_of(const SSL *ssl)
{
    return BIO_get_data(SSL_get_rbio(ssl));
}

/* --- backlogs ------------------------------------------------------------------------------- */

static size_t backlog_size(const struct backlog *b)
{
    return b->end - b->start;
}

static bool backlog_init(struct backlog *b, size_t capacity)
{
    char *data = malloc(capacity);
    if (data == NULL) {
        return false;
    }
    *b = (struct backlog){.data = data, .capacity = capacity};
    atomic_fetch_add(&all_memory, capacity);
    return true;
}

static bool backlog_init_copy(struct backlog *b, const char *data, size_t size)
{
    if (!backlog_init(b, size)) {
        return false;
    }
    memcpy(b->data, data, size);
    b->end = size;
    return true;
}

static void backlog_free(struct backlog *b)
{
    atomic_fetch_sub(&all_memory, b->capacity);
    free(b->data);
    *b = (struct backlog){0};
}

static void backlog_consume(struct backlog *b, size_t size)
{
    b->start += size;
    if (b->start == b->end) {
        backlog_free(b);
    }
}

size_t tls_socket_memory(void)
{
    return atomic_load(&all_memory);
}

/* --- reading -------------------------------------------------------------------------------- */

/* Like the other helpers here, this returns 0 or an errno. */
static int receive(struct tls_socket *s, char *data, size_t size, size_t *size_out)
{
    ssize_t n;
    do {
        n = recv(s->fd, data, size, 0);
    } while (n < 0 && errno == EINTR);
    if (n < 0) {
        return errno;
    }
    *size_out = (size_t)n;
    s->at_end = n == 0;
    s->reads_in_bulk = *size_out >= smaller(size, TLS_RECORD_BYTES);
    return 0;
}

static int read_ahead(struct tls_socket *s, char *data, size_t size, size_t *size_out)
{
    struct backlog *b = &s->unread;
    int error = 0;
    if (b->data == NULL) {
        if (!s->reads_in_bulk || tls_socket_memory() >= MEMORY_MAX ||
            !backlog_init(b, TLS_WIRE_BYTES)) {
            return receive(s, data, size, size_out);
        }
        error = receive(s, b->data, b->capacity, &b->end);
    }
    *size_out = smaller(size, backlog_size(b));
    memcpy(data, b->data + b->start, *size_out);
    backlog_consume(b, *size_out);
    return error;
}

size_t tls_socket_unread(const SSL *ssl)
{
    return backlog_size(&socket_of(ssl)->unread);
}

void tls_socket_pause(SSL *ssl)
{
    struct backlog *b = &socket_of(ssl)->unread, rest;
    if (b->start > 0 && backlog_init_copy(&rest, b->data + b->start, backlog_size(b))) {
        backlog_free(b);
        *b = rest;
    }
}

/* --- writing -------------------------------------------------------------------------------- */

/* EAGAIN: the kernel took only *@size_out bytes. */
static int transmit(struct tls_socket *s, const char *data, size_t size, size_t *size_out)
{
    ssize_t n;
    do {
        n = send(s->fd, data, size, MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    *size_out = n > 0 ? (size_t)n : 0;
    if (*size_out < size) {
        s->room = 0;
        return n < 0 ? errno : EAGAIN;
    }
    s->room = left_of(s->room, size);
    return 0;
}

static int send_unsent(struct tls_socket *s)
{
    struct backlog *b = &s->unsent;
    size_t sent;
    if (b->data == NULL) {
        return 0;
    }
    int error = transmit(s, b->data + b->start, backlog_size(b), &sent);
    backlog_consume(b, sent);
    return error;
}

static int write_record(struct tls_socket *s, const char *data, size_t size, size_t *size_out)
{
    if (s->gathered == NULL) {
        int error = send_unsent(s); /* an alert or a key update must not overtake them */
        return error != 0 ? error : transmit(s, data, size, size_out);
    }
    *size_out = smaller(size, TLS_WIRE_BYTES - s->gathered_size);
    memcpy(s->gathered + s->gathered_size, data, *size_out);
    s->gathered_size += *size_out;
    return *size_out < size ? EAGAIN : 0;
}

static size_t ask_for_room(int fd, size_t unsent_max)
{
    uint32_t info[SK_MEMINFO_VARS] = {0};
    socklen_t size = sizeof info;
    int unsent = 0;
    if (getsockopt(fd, SOL_SOCKET, SO_MEMINFO, info, &size) != 0) {
        return 0;
    }
    /* TCP counts in the first of these, and local sockets in the second. */
    size_t room = smaller(left_of(info[SK_MEMINFO_SNDBUF], info[SK_MEMINFO_WMEM_QUEUED]),
                          left_of(info[SK_MEMINFO_SNDBUF], info[SK_MEMINFO_WMEM_ALLOC]));
    room -= room / 8; /* for the kernel's own bookkeeping */
    if (unsent_max > 0 && ioctl(fd, SIOCOUTQNSD, &unsent) == 0) {
        return smaller(room, left_of(unsent_max, (size_t)unsent));
    }
    return room;
}

size_t tls_socket_room(SSL *ssl, size_t unsent_max)
{
    struct tls_socket *s = socket_of(ssl);
    if (tls_socket_memory() >= MEMORY_MAX) {
        return 0;
    }
    if (s->room < TLS_GATHER_BYTES || (unsent_max > 0 && s->room > unsent_max)) {
        s->room = ask_for_room(s->fd, unsent_max);
    }
    return smaller(s->room - s->room % TLS_RECORD_BYTES, TLS_GATHER_BYTES);
}

void tls_socket_gather(SSL *ssl, char memory[TLS_WIRE_BYTES])
{
    struct tls_socket *s = socket_of(ssl);
    tsr_assert(s->gathered == NULL && s->unsent.data == NULL);
    s->gathered = memory;
}

int tls_socket_flush(SSL *ssl)
{
    struct tls_socket *s = socket_of(ssl);
    const char *data = s->gathered;
    size_t size = s->gathered_size, sent;
    s->gathered = NULL;
    s->gathered_size = 0;
    if (size == 0) {
        return send_unsent(s);
    }
    int error = transmit(s, data, size, &sent);
    if (error == EAGAIN && !backlog_init_copy(&s->unsent, data + sent, size - sent)) {
        return ENOMEM;
    }
    return error;
}

size_t tls_socket_unsent(const SSL *ssl)
{
    return backlog_size(&socket_of(ssl)->unsent);
}

/* --- the BIO -------------------------------------------------------------------------------- */

static int bio_result(BIO *bio, int direction, int error, size_t size)
{
    BIO_clear_retry_flags(bio);
    if (size > 0 || error == 0) {
        return (int)size;
    }
    if (error == EAGAIN) {
        BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
    }
    errno = error;
    return -1;
}

static int bio_read(BIO *bio, char *data, int size)
{
    size_t done = 0;
    int error = read_ahead(BIO_get_data(bio), data, (size_t)size, &done);
    return bio_result(bio, BIO_FLAGS_READ, error, done);
}

static int bio_write(BIO *bio, const char *data, int size)
{
    size_t done = 0;
    int error = write_record(BIO_get_data(bio), data, (size_t)size, &done);
    return bio_result(bio, BIO_FLAGS_WRITE, error, done);
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    const struct tls_socket *s = BIO_get_data(bio);
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && s->at_end);
}

static int bio_destroy(BIO *bio)
{
    struct tls_socket *s = BIO_get_data(bio);
    backlog_free(&s->unread);
    backlog_free(&s->unsent);
    free(s);
    return 1;
}

/* NULL: out of memory, and the next call tries again. */
static const BIO_METHOD *bio_method(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static BIO_METHOD *method;
    pthread_mutex_lock(&lock);
    if (method == NULL && (method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "tls_socket")) != NULL) {
        BIO_meth_set_read(method, bio_read);
        BIO_meth_set_write(method, bio_write);
        BIO_meth_set_ctrl(method, bio_control);
        BIO_meth_set_destroy(method, bio_destroy);
    }
    const BIO_METHOD *result = method;
    pthread_mutex_unlock(&lock);
    return result;
}

bool tls_socket_attach(SSL *ssl, int fd)
{
    const BIO_METHOD *method = bio_method();
    struct tls_socket *s = calloc(1, sizeof *s);
    BIO *bio = method != NULL && s != NULL ? BIO_new(method) : NULL;
    if (bio == NULL) {
        free(s);
        return false;
    }
    s->fd = fd;
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    return true;
}
