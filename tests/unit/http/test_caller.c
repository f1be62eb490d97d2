/* A caller, and a server that fails at random. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test.h"
#include "tessera/http/caller.h"

enum { DATA_BYTES = 700000, SERVERS = 16, CALLS = 45 };
#define HEAD "PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 700000\r\n"
enum kind { REPEATED, ONCE, HOPELESS, KINDS };

static char data[DATA_BYTES];
static struct loop *loop;
static struct http_server *back;
static struct http_caller *caller;
static unsigned port, seed = 1, calls, arrived, repeats, once_failed, invitations;

/* Every other call lets the server ask for its body. */
static bool expects(void)
{
    return calls % 2 == 1;
}

static void cut(struct http_req *req, int status)
{
    (void)status;
    http_cut(req);
}

static void reply_at_random(struct http_req *req, int status, const char *body, size_t size)
{
    if (status != 0) {
        return;
    }
    check(size == DATA_BYTES && memcmp(body, data, size) == 0);
    int fate = calls % KINDS == HOPELESS ? 1 : rand_r(&seed) % 6;
    if (fate == 1) {
        http_reply(req, 503, NULL, "busy", 4);
    } else if (fate == 2) {
        http_reply(req, 404, NULL, NULL, 0);
    } else if (fate == 3) {
        http_begin(req, 200, NULL, 4);
        http_write(req, "do", 2, cut);
    } else {
        http_reply(req, 200, NULL, "done", 4);
    }
}

static void serve(void *arg, struct http_req *req)
{
    (void)arg;
    arrived++;
    if (calls % KINDS != HOPELESS && rand_r(&seed) % 5 == 0) {
        http_cut(req);
    } else {
        http_body_collect(req, DATA_BYTES, reply_at_random);
    }
}

static size_t server(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS])
{
    (void)arg, (void)n;
    (void)snprintf(out, HTTP_PROXY_ADDRESS, "127.0.0.1:%u", port);
    return calls % KINDS == HOPELESS ? 2 : SERVERS;
}

static bool accepts(void *arg, const struct conn *conn)
{
    (void)arg, (void)conn;
    return true;
}

static struct tls *no_tls(void *arg)
{
    (void)arg;
    return NULL;
}

static void closed(void *arg)
{
    (void)arg;
    uv_loop_stop(loop);
}

static void next_call(void);

static void invited(void *arg)
{
    (void)arg;
    invitations++;
}

static void answered(void *arg, int status)
{
    struct http_kept_reply *reply = http_caller_take(caller);
    size_t size = 0;
    const char *body = reply != NULL ? http_kept_body(reply, &size) : "";
    (void)arg;
    check_str(body, status == 200 ? "done" : status == 503 ? "busy" : "");
    http_kept_free(reply);
    check_int(http_caller_sent(caller), arrived);
    check(invitations <= (expects() ? arrived : 0));
    check(invitations > 0 || !expects() || status != 200);
    if (calls % KINDS == ONCE) {
        check_int(arrived, 1);
        once_failed += status != 200;
    } else {
        check_int(status, calls % KINDS == HOPELESS ? 503 : 200);
        repeats += status == 200 && arrived > 1;
    }
    calls++;
    next_call();
}

static void next_call(void)
{
    if (calls == CALLS) {
        http_caller_free(caller);
        http_server_close(back, 0, closed, NULL);
        return;
    }
    arrived = invitations = 0;
    http_caller_start(
        caller,
        &(struct http_call){.head = expects() ? HEAD "Expect: 100-continue\r\n\r\n" : HEAD "\r\n",
                            .body = data,
                            .size = DATA_BYTES,
                            .wait_ms = calls % KINDS == HOPELESS ? 0 : 60000,
                            .once = calls % KINDS == ONCE,
                            .new_route = true,
                            .cb = answered,
                            .on_invited = expects() ? invited : NULL});
}

static void a_call_is_repeated_until_a_whole_reply_comes(void **state)
{
    (void)state;
    for (size_t i = 0; i < DATA_BYTES; i++) {
        data[i] = (char)rand_r(&seed);
    }
    check_ok(uv_loop_create("caller", &loop));
    check_ok(http_server_new(loop, NULL, serve, NULL, &back));
    check_ok(http_server_listen(back, "127.0.0.1:0", NULL, &port, NULL));
    caller = http_caller_new(&(struct http_caller_options){
        .loop = loop, .server = server, .accepts = accepts, .tls = no_tls});
    next_call();
    uv_loop_run(loop);
    uv_loop_free(loop);
    check_int(calls, CALLS);
    check(repeats > 0 && once_failed > 0);
}

TEST_MAIN(cmocka_unit_test(a_call_is_repeated_until_a_whole_reply_comes))
