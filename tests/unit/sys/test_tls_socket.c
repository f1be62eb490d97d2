/* TLS moves many records in each system call, and slow connections keep little memory. The client
 * sends, and closes as soon as its write has ended. */
#include "test.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "sys/net/conn.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/cert.h"

enum { SIZE = 8 << 20, WAIT_MS = 60000 };

static uint8_t data[SIZE];
static struct transfer {
    struct loop *loop;
    struct listener *listener;
    struct conn *client, *server;
    struct conn_write write;
    size_t received, pause_at, largest_read;
    unsigned sends, refusals;
    uint64_t seed; /* not 0: the kernel takes random parts of what it has room for */
    bool ended;
} t;

/* This takes the place of the C library's function. */
ssize_t send(int fd, const void *buf, size_t n, int flags)
{
    if (t.seed != 0) {
        t.seed = t.seed * 6364136223846793005u + 1;
        n = t.seed >> 62 == 0 ? n : (t.seed >> 24) % (n + 1);
    }
    errno = EAGAIN;
    ssize_t sent = n > 0 ? syscall(SYS_sendto, fd, buf, n, flags, NULL, 0) : -1;
    t.sends++;
    t.refusals += sent < (ssize_t)n;
    return sent;
}

static void read_cb(struct conn *c, void *arg, int status, const void *bytes, size_t size)
{
    (void)arg;
    if (status != 0) {
        t.ended = true;
        return;
    }
    check(memcmp(bytes, data + t.received, size) == 0);
    t.received += size;
    size_t read = size + tls_socket_unread(c->ssl);
    t.largest_read = read > t.largest_read ? read : t.largest_read;
    if (t.received >= t.pause_at) {
        conn_read_stop(c);
    }
}

static void accept_cb(struct listener *l, void *arg, struct conn *c)
{
    (void)l;
    t.server = c;
    conn_read_start(c, read_cb, arg);
}

static void written_cb(struct conn_write *write, int status)
{
    (void)write;
    check_ok(status);
    check_int(conn_pending(t.client), 0);
    check_int(shutdown(t.client->poll->fd, SHUT_WR), 0);
}

static void connect_cb(struct conn *c, void *arg, int status)
{
    (void)arg;
    check_ok(status);
    conn_limit_unsent(c, 300 << 10); /* so that one turn of the loop can fill the socket */
    conn_write(c, &t.write);
}

static void begin(size_t size, size_t pause_at, uint64_t seed)
{
    char_auto_t *cert = NULL;
    char_auto_t *key = NULL;
    char address[32];
    struct tls *server, *client;
    t = (struct transfer){.pause_at = pause_at,
                          .seed = seed,
                          .write = {.cb = written_cb, .iov = {{data, size}}, .iov_count = 1}};
    check_int(setenv("OPENSSL_CONF", "/dev/null", 1), 0); /* so that the system has no policy */
    check_ok(uv_loop_create("test", &t.loop));
    loop_random(t.loop, data, size);
    check_ok(cert_authority_new("x", 30, &cert, &key));
    const struct tls_options serving = {.role = TLS_SERVER, .cert_pem = cert, .key_pem = key};
    check_ok(tls_new(&serving, &server, NULL));
    check_ok(tls_new(&(struct tls_options){.role = TLS_CLIENT}, &client, NULL));
    check_ok(listener_open(t.loop, "127.0.0.1:0", server, accept_cb, NULL, &t.listener, NULL));
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", listener_port(t.listener));
    check_ok(conn_open(t.loop, address, client, NULL, WAIT_MS, connect_cb, NULL, &t.client));
    tls_unref(server);
    tls_unref(client);
}

static bool is_open(void *arg)
{
    (void)arg;
    return !t.ended;
}

static void finish(void)
{
    test_run_while(t.loop, is_open, NULL, WAIT_MS);
    check_int(t.received, conn_write_size(&t.write));
    check_int(tls_socket_memory(), 0);
    assert_string_equal(SSL_get_cipher_name(t.client->ssl), "TLS_AES_128_GCM_SHA256");
    conn_close(t.client, NULL, NULL);
    conn_close(t.server, NULL, NULL);
    listener_close(t.listener);
    uv_loop_free(t.loop);
}

static void each_call_moves_several_records(void **state)
{
    (void)state;
    begin(SIZE, SIZE_MAX, 0);
    finish();
    assert_in_range(t.sends, SIZE / TLS_GATHER_BYTES, SIZE / TLS_RECORD_BYTES / 3);
    check(t.largest_read > NET_READ_BYTES + TLS_RECORD_BYTES);
}

static void a_write_ends_only_when_the_kernel_has_all_records(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        begin(seed * 12345, SIZE_MAX, seed);
        finish();
    }
}

static bool still_moves(void *arg)
{
    (void)arg;
    return t.received < t.pause_at || t.refusals == 0;
}

static void a_stalled_connection_keeps_no_large_buffer(void **state)
{
    (void)state;
    begin(SIZE, 1, 0);
    test_run_while(t.loop, still_moves, NULL, WAIT_MS);
    assert_in_range(tls_socket_unsent(t.client->ssl), 0, TLS_RECORD_BYTES);
    assert_in_range(tls_socket_memory(), 0, TLS_WIRE_BYTES - 2 * TLS_RECORD_BYTES);
    t.pause_at = SIZE_MAX;
    conn_read_start(t.server, read_cb, NULL);
    finish();
}

TEST_MAIN(cmocka_unit_test(each_call_moves_several_records),
          cmocka_unit_test(a_write_ends_only_when_the_kernel_has_all_records),
          cmocka_unit_test(a_stalled_connection_keeps_no_large_buffer))
