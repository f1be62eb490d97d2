/* Listeners in trouble: without free descriptors, and with clients that say nothing. */
#include "open_files.h"
#include "ahead.h"
#include "test.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>
#include <uv.h>

#include "tessera/base/log.h"
#include "tessera/sys/arrivals.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/loop.h"
#include "tessera/sys/net.h"

static bool accepted, closed;

static void on_accept(struct listener *listener, void *arg, struct conn *conn)
{
    (void)listener;
    *(struct conn **)arg = conn;
    accepted = true;
}

static void on_close(struct conn *conn, void *arg)
{
    (void)conn;
    (void)arg;
    closed = true;
}

static int connect_to(unsigned port)
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_port = htons((uint16_t)port),
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check(fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof(a)) == 0);
    return fd;
}

static void count_warnings(void *arg, enum log_level level, const char *line)
{
    *(int *)arg += level == LOG_WARN && strstr(line, "not accepting connections") != NULL;
}

static void a_client_waits_until_there_are_descriptors_again(void **state)
{
    (void)state;
    struct loop *loop = NULL;
    struct listener *listener = NULL;
    struct conn *conn = NULL;
    struct err err = {0};
    struct rlimit usual, few;
    int warnings = 0;
    log_set_sink(count_warnings, &warnings);
    check_ok(uv_loop_create("test", &loop));
    check_ok(listener_open(loop, "127.0.0.1:0", NULL, on_accept, &conn, &listener, &err));
    for (int round = 0; round < 2; round++) { /* it can happen again */
        int client = connect_to(listener_port(listener)), next = dup(client);
        check(next >= 0 && close(next) == 0 && getrlimit(RLIMIT_NOFILE, &usual) == 0);
        few = (struct rlimit){(rlim_t)next, usual.rlim_max};
        check(setrlimit(RLIMIT_NOFILE, &few) == 0);
        accepted = closed = false;
        for (int i = 0; i < 5; i++) {
            pass(loop, 1000);
        }
        bool too_early = accepted;
        check(setrlimit(RLIMIT_NOFILE, &usual) == 0);
        check(!too_early);
        test_run_until(loop, &accepted, 60000);
        conn_close(conn, on_close, NULL);
        test_run_until(loop, &closed, 60000);
        check(close(client) == 0);
    }
    log_set_sink(NULL, NULL);
    check_int(warnings, 2); /* not at each attempt, which would fill the log */
    listener_close(listener);
    uv_loop_free(loop);
}

static void a_client_that_says_nothing_is_left_after_10_s(void **state)
{
    (void)state;
    struct loop *loop = NULL;
    struct listener *listener = NULL;
    struct conn *conn = NULL;
    struct tls *tls = NULL;
    struct err err = {0};
    char *cert, *key, byte;
    check_ok(cert_authority_new("x", 30, &cert, &key));
    const struct tls_options o = {.role = TLS_SERVER, .cert_pem = cert, .key_pem = key};
    check_ok(tls_new(&o, &tls, &err));
    check_ok(uv_loop_create("test", &loop));
    check_ok(listener_open(loop, "127.0.0.1:0", tls, on_accept, &conn, &listener, &err));
    int client = connect_to(listener_port(listener));
    accepted = false;
    pass(loop, 1); /* the listener has it now */
    pass(loop, 9900);
    check(recv(client, &byte, 1, MSG_DONTWAIT) < 0);
    pass(loop, 200);
    pass(loop, 1);
    const struct timeval patience = {.tv_sec = 60};
    check(setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0);
    check_int(recv(client, &byte, 1, 0), 0);
    check(!accepted);
    check(close(client) == 0);
    listener_close(listener);
    uv_loop_free(loop);
    tls_unref(tls);
    free(cert);
    free(key);
}

/* A connection keeps its place in the queue after its client has closed it. */
static void a_full_accept_queue_counts_as_an_arrival_and_a_local_client_does_not(void **state)
{
    (void)state;
    struct loop *loop = NULL;
    struct listener *listener = NULL;
    struct conn *conn = NULL;
    char address[32];
    check_ok(uv_loop_create("test", &loop));
    check_ok(listener_open(loop, "127.0.0.1:0", NULL, on_accept, &conn, &listener, NULL));
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", listener_port(listener));
    arrivals_watch(address);
    accepted = closed = false;
    check_ok(close(connect_to(listener_port(listener))));
    test_run_until(loop, &accepted, 60000);
    conn_close(conn, on_close, NULL);
    test_run_until(loop, &closed, 60000);

    unsigned waiting = 0;
    for (; arrivals_ages().any_ms == ARRIVALS_LONG_AGO_MS; waiting++) {
        check_ok(close(connect_to(listener_port(listener))));
    }
    check(waiting > 100 && arrivals_ages().virtual_ms == 0);
    arrivals_watch("127.0.0.1:1"); /* the queue of another port says nothing about the API */
    check_int(arrivals_ages().any_ms, ARRIVALS_LONG_AGO_MS);
    listener_close(listener);
    uv_loop_free(loop);
}

TEST_MAIN(cmocka_unit_test(a_full_accept_queue_counts_as_an_arrival_and_a_local_client_does_not),
          cmocka_unit_test(a_client_waits_until_there_are_descriptors_again),
          cmocka_unit_test(a_client_that_says_nothing_is_left_after_10_s),
          cmocka_unit_test(all_files_are_closed))
