/* A call of a service goes on while its reply arrives, and ends when the service falls silent. */
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "tessera/client.h"
#include "test.h"

enum { STEP_S = 10, STEPS = 60, STEP_BYTES = 1000, PAUSE_US = 2000 };

/* Stands in for the system's function in this whole program, so that the server can let minutes
 * pass. */
static atomic_int skipped_s;

int clock_gettime(clockid_t id, struct timespec *out)
{
    int rv = (int)syscall(SYS_clock_gettime, id, out);
    out->tv_sec += id != CLOCK_REALTIME ? atomic_load(&skipped_s) : 0;
    return rv;
}

static struct {
    int fd;
    bool falls_silent;
    atomic_bool call_ended;
} server;

static void lets_time_pass(void)
{
    atomic_fetch_add(&skipped_s, STEP_S);
    (void)usleep(PAUSE_US);
}

/* Takes ten minutes for a reply that is mostly blanks. */
static void *serve(void *arg)
{
    char text[STEP_BYTES];
    int fd = accept(server.fd, NULL, NULL);
    (void)recv(fd, text, sizeof(text), 0);
    int size = snprintf(text, sizeof(text), "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n",
                        STEPS * STEP_BYTES + 2);
    (void)send(fd, text, (size_t)size, MSG_NOSIGNAL);
    memset(text, ' ', sizeof(text));
    for (unsigned i = 0; i < STEPS; i++) {
        lets_time_pass();
        (void)send(fd, text, sizeof(text), MSG_NOSIGNAL);
    }
    while (server.falls_silent && !atomic_load(&server.call_ended)) {
        lets_time_pass();
    }
    (void)send(fd, "{}", 2, MSG_NOSIGNAL);
    close(fd);
    return arg;
}

static int call(bool falls_silent)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    struct site site = {.name = "Tessera"};
    char url[64];
    pthread_t thread;
    server.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    server.falls_silent = falls_silent;
    server.call_ended = false;
    check_ok(bind(server.fd, (struct sockaddr *)&address, size));
    check_ok(listen(server.fd, 1));
    check_ok(getsockname(server.fd, (struct sockaddr *)&address, &size));
    check_ok(pthread_create(&thread, NULL, serve, NULL));
    (void)snprintf(url, sizeof(url), "http://127.0.0.1:%u", ntohs(address.sin_port));
    site_add_server(&site, url);
    site_link_auto_t link = site_link_new(&site);
    link.impatient = true;
    int status = site_call(&link, "GET", "/v2/images", NULL, NULL, NULL);
    server.call_ended = true;
    check_ok(pthread_join(thread, NULL));
    close(server.fd);
    return status;
}

static void a_reply_may_take_any_time_while_it_arrives(void **state)
{
    (void)state;
    check_int(call(false), 200);
}

static void a_reply_that_stops_ends_the_call(void **state)
{
    (void)state;
    check_code(call(true), TSR_ETIMEOUT);
}

TEST_MAIN(cmocka_unit_test(a_reply_may_take_any_time_while_it_arrives),
          cmocka_unit_test(a_reply_that_stops_ends_the_call))
