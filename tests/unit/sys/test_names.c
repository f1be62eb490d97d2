/* Names with several addresses, of which some do not answer. The resolver is played here. */
#include "open_files.h"
#include "test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sys/net/conn.h"
#include "tessera/sys/loop.h"
#include "tessera/sys/net.h"

enum { ADDRESSES_MAX = 9, WAITING = 4 };

static atomic_bool stalls; /* the resolver answers only when this is over */
static atomic_int lookups;
static atomic_int refusal;               /* what the resolver says instead; 0: nothing */
static const char *const *_Atomic known; /* the addresses of every name; the end has NULL */

struct known_address {
    struct addrinfo info;
    struct sockaddr_in address;
};

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **out)
{
    struct addrinfo **last = out;
    (void)name, (void)hints;
    *out = NULL;
    lookups++;
    while (stalls) {
        (void)usleep(1000);
    }
    if (refusal != 0) {
        errno = EACCES; /* counts for EAI_SYSTEM */
        return refusal;
    }
    for (size_t i = 0; known[i] != NULL; i++) {
        struct known_address *one = calloc(1, sizeof(*one));
        one->address = (struct sockaddr_in){.sin_family = AF_INET,
                                            .sin_port = htons((uint16_t)atoi(service)),
                                            .sin_addr.s_addr = inet_addr(known[i])};
        one->info = (struct addrinfo){.ai_family = AF_INET,
                                      .ai_socktype = SOCK_STREAM,
                                      .ai_addrlen = sizeof(one->address),
                                      .ai_addr = (struct sockaddr *)&one->address};
        *last = &one->info;
        last = &one->info.ai_next;
    }
    return known[0] != NULL ? 0 : EAI_NONAME;
}

void freeaddrinfo(struct addrinfo *list)
{
    while (list != NULL) {
        struct addrinfo *next = list->ai_next;
        free(container_of(list, struct known_address, info));
        list = next;
    }
}

static struct sockaddr_in silent_address(unsigned port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)port),
                                .sin_addr.s_addr = inet_addr("127.0.0.2")};
}

/* Nobody accepts there, and its queue is full: the kernel drops what comes. */
static void begin_silence(int fds[WAITING + 1], unsigned port)
{
    struct sockaddr_in a = silent_address(port);
    fds[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check(fds[0] >= 0 && bind(fds[0], (struct sockaddr *)&a, sizeof(a)) == 0);
    check(listen(fds[0], 0) == 0);
    for (int i = 1; i <= WAITING; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        check(fds[i] >= 0);
        (void)connect(fds[i], (struct sockaddr *)&a, sizeof(a));
    }
}

static bool over, came;
static struct conn *accepted;

static void on_accept(struct listener *listener, void *arg, struct conn *conn)
{
    (void)listener, (void)arg;
    accepted = conn;
    came = true;
}

static void on_connect(struct conn *conn, void *arg, int status)
{
    (void)conn;
    *(int *)arg = status;
    over = true;
}

static void on_close(struct conn *conn, void *arg)
{
    (void)conn, (void)arg;
    over = true;
}

static void end(struct loop *loop, struct conn *conn)
{
    over = false;
    conn_close(conn, on_close, NULL);
    test_run_until(loop, &over, 60000);
}

static int connects(struct loop *loop, const char *address, uint64_t timeout_ms)
{
    struct conn *conn = NULL;
    int status = 1;
    over = came = false;
    check_ok(conn_open(loop, address, NULL, NULL, timeout_ms, on_connect, &status, &conn));
    test_run_until(loop, &over, 120000);
    end(loop, conn);
    if (status == 0) {
        test_run_until(loop, &came, 60000);
        end(loop, accepted);
    }
    return status;
}

static void each_address_of_a_name_has_its_turn(void **state)
{
    (void)state;
    /* 127.0.0.1 answers, 127.0.0.2 is silent, and the others refuse. A silent one has its share of
     * the time: here an eighth, and all if it is alone. */
    static const struct {
        uint64_t timeout_ms;
        int want;
        const char *addresses[ADDRESSES_MAX + 1];
    } rows[] = {
        {60000, 0, {"127.0.0.1"}},
        {60000, 0, {"127.0.0.3", "127.0.0.1"}},
        {60000, 0, {"127.0.0.3", "127.0.0.1", "127.0.0.2"}},
        {3200,
         0,
         {"127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6", "127.0.0.7", "127.0.0.8",
          "127.0.0.1"}},
        {60000,
         TSR_ECONNECT, /* so many are not tried */
         {"127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6", "127.0.0.7", "127.0.0.8", "127.0.0.9",
          "127.0.0.10", "127.0.0.1"}},
        {60000, TSR_ECONNECT, {"127.0.0.3", "127.0.0.4"}},
        {60000, TSR_ECONNECT, {NULL}},
        {200, TSR_ETIMEOUT, {"127.0.0.2"}},
        {200, TSR_ETIMEOUT, {"127.0.0.2", "127.0.0.2"}},
    };
    struct loop *loop = NULL;
    struct listener *listener = NULL;
    struct err err = {0};
    int silent[WAITING + 1];
    char address[64];
    check_ok(uv_loop_create("test", &loop));
    check_ok(listener_open(loop, "127.0.0.1:0", NULL, on_accept, NULL, &listener, &err));
    begin_silence(silent, listener_port(listener));
    for (size_t i = 0; i < array_len(rows); i++) {
        (void)snprintf(address, sizeof(address), "%zu.example.org:%u", i, listener_port(listener));
        known = rows[i].addresses;
        check_code(connects(loop, address, rows[i].timeout_ms), rows[i].want);
    }
    for (int i = 0; i <= WAITING; i++) {
        check(close(silent[i]) == 0);
    }
    listener_close(listener);
    uv_loop_free(loop);
}

static void the_last_address_outlasts_the_name_servers(void **state)
{
    (void)state;
    static const char *const right[] = {"127.0.0.1", NULL}, *const other[] = {"127.0.0.3", NULL};
    struct loop *loop = NULL;
    struct listener *listener = NULL;
    struct err err = {0};
    char address[64];
    check_ok(uv_loop_create("test", &loop));
    check_ok(listener_open(loop, "127.0.0.1:0", NULL, on_accept, NULL, &listener, &err));
    (void)snprintf(address, sizeof(address), "kept.example.org:%u", listener_port(listener));
    known = right;
    stalls = true;
    for (int i = 0; i < 3; i++) {
        check_code(connects(loop, address, 20), TSR_ETIMEOUT);
    }
    check(lookups <= 1);
    stalls = false;
    check_ok(connects(loop, address, 60000));
    refusal = EAI_AGAIN;
    check_ok(connects(loop, address, 60000));
    stalls = true;
    check_ok(connects(loop, address, 60000));
    known = other;
    refusal = 0;
    stalls = false;
    for (int tries = 0; connects(loop, address, 60000) == 0; tries++) { /* it follows the change */
        check(tries < 3000);
        (void)usleep(10000);
    }
    listener_close(listener);
    uv_loop_free(loop);
}

/* The code decides whether the daemon starts again later. */
static void a_name_to_listen_on_needs_an_address(void **state)
{
    (void)state;
    static const char *const own[] = {"127.0.0.1", "127.0.0.2", NULL};
    static const struct {
        int refusal, want;
        const char *words;
    } rows[] = {{0, 0, ""},
                {EAI_NONAME, TSR_EINVAL, "the name images.example.org has no address: "},
                {EAI_AGAIN, TSR_EUNAVAILABLE, "has no address at present: "},
                {EAI_MEMORY, TSR_ENOMEM, "out of memory"},
                {EAI_SYSTEM, TSR_EFORBIDDEN, "this user may not use that port"}};
    known = own;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct net_bound b;
        struct err err = {0};
        refusal = rows[i].refusal;
        check_code(net_bind("images.example.org:0", &b, &err), rows[i].want);
        check(strstr(err.msg, rows[i].words) != NULL);
        check((b.port != 0) == (rows[i].want == 0));
        net_unbind(&b);
    }
    refusal = 0;
}

TEST_MAIN(cmocka_unit_test(the_last_address_outlasts_the_name_servers),
          cmocka_unit_test(each_address_of_a_name_has_its_turn),
          cmocka_unit_test(a_name_to_listen_on_needs_an_address),
          cmocka_unit_test(all_files_are_closed))
