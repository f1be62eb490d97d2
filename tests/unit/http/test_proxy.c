/* A real client, the proxy, and a server that fails at random. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test.h"
#include "tessera/http/proxy.h"
#include "tessera/sys/http_client.h"

enum { DATA_BYTES = 900000, SERVERS = 40, ROUNDS = 60 };

static char data[DATA_BYTES];
static struct loop *loop;
static struct http_server *back, *front;
static struct http_proxy *proxy;
static struct http_server *sick;
static unsigned back_port, front_port, sick_port, seed = 1;
static size_t back_place; /* in the list of two servers */
static atomic_int posts, resumed;

static void cut(struct http_req *req, int status)
{
    (void)status;
    http_cut(req);
}

static void reply_at_random(struct http_req *req, int status, const char *body, size_t size)
{
    int64_t first = 0, length = DATA_BYTES;
    bool part =
        http_range_parse(http_header(req, "Range"), DATA_BYTES, &first, &length) == HTTP_RANGE_ONE;
    bool post = http_method(req) == HTTP_METHOD_POST;
    int fate = rand_r(&seed) % (post ? 3 : 5);
    posts += post && status == 0 && size == DATA_BYTES && memcmp(body, data, size) == 0;
    resumed += part;
    length = part ? length : DATA_BYTES;
    http_set_header(req, "ETag", "\"1\"");
    if (fate == 0) {
        http_reply(req, part ? 206 : 200, NULL, data + first, (size_t)length);
    } else if (fate == 1) {
        http_reply(req, 500, NULL, NULL, 0);
    } else if (fate == 2) {
        http_cut(req);
    } else {
        http_begin(req, part ? 206 : 200, NULL, length);
        http_write(req, data + first, (size_t)(rand_r(&seed) % length), cut);
    }
}

static void reply_created(struct http_req *req, int status, const char *body, size_t size)
{
    (void)status, (void)body, (void)size;
    http_reply(req, 201, NULL, NULL, 0);
}

static void refuse(void *arg, struct http_req *req)
{
    (void)arg;
    http_reply(req, 503, NULL, NULL, 0);
}

static void serve(void *arg, struct http_req *req)
{
    (void)arg;
    if (strcmp(http_path(req), "/broken") == 0) {
        http_reply(req, 502, NULL, NULL, 0);
    } else if (strcmp(http_path(req), "/health") == 0) {
        back_place = 1 - back_place;
        http_reply(req, 200, NULL, NULL, 0);
    } else if (strcmp(http_path(req), "/change") == 0) {
        http_body_collect(req, DATA_BYTES, reply_created);
    } else {
        http_body_collect(req, DATA_BYTES, reply_at_random);
    }
}

static size_t server(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS])
{
    (void)arg, (void)n;
    (void)snprintf(out, HTTP_PROXY_ADDRESS, "127.0.0.1:%u", back_port);
    return SERVERS;
}

static size_t one_of_two(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS])
{
    (void)arg;
    (void)snprintf(out, HTTP_PROXY_ADDRESS, "127.0.0.1:%u",
                   n % 2 == back_place ? back_port : sick_port);
    return 2;
}

static bool accepts(void *arg, const struct conn *conn)
{
    (void)arg, (void)conn;
    return true;
}

static void replied(void *arg, const struct http_req *req, int status, const char *body,
                    size_t size)
{
    (void)arg, (void)req, (void)status, (void)body, (void)size;
}

static bool failed(void *arg, struct http_req *req, const struct http_proxy_failure *failure)
{
    (void)arg;
    if (failure->last) {
        http_reply(req, 503, NULL, NULL, 0);
    }
    return failure->last;
}

static void pass(void *arg, struct http_req *req)
{
    (void)arg;
    http_proxy_pass(proxy, req, 0, 60000);
}

static void sick_closed(void *arg)
{
    (void)arg;
    uv_loop_stop(loop);
}

static void back_closed(void *arg)
{
    http_server_close(sick, 0, sick_closed, arg);
}

static void front_closed(void *arg)
{
    http_proxy_free(proxy);
    http_server_close(back, 0, back_closed, arg);
}

static void close_all(struct task *task)
{
    http_server_close(front, 0, front_closed, task);
}

static void open_all(size_t (*servers)(void *arg, size_t n, char out[HTTP_PROXY_ADDRESS]),
                     const char *health_path)
{
    check_ok(uv_loop_create("proxy", &loop));
    struct http_proxy_options options = {.loop = loop,
                                         .server = servers,
                                         .health_path = health_path,
                                         .accepts = accepts,
                                         .replied = replied,
                                         .failed = failed};
    check_ok(http_proxy_new(&options, &proxy));
    check_ok(http_server_new(loop, NULL, serve, NULL, &back));
    check_ok(http_server_new(loop, NULL, pass, NULL, &front));
    check_ok(http_server_listen(back, "127.0.0.1:0", NULL, &back_port, NULL));
    check_ok(http_server_listen(front, "127.0.0.1:0", NULL, &front_port, NULL));
    check_ok(http_server_new(loop, NULL, refuse, NULL, &sick));
    check_ok(http_server_listen(sick, "127.0.0.1:0", NULL, &sick_port, NULL));
    check_ok(uv_loop_start_thread(loop));
}

static void stop_all(void)
{
    struct task task = {.run = close_all};
    loop_post(loop, &task);
    uv_loop_join(loop);
    uv_loop_free(loop);
}

/* Returns the status. The body of a 200 must be the data. */
static int ask(bool post, const char *path)
{
    char url[64];
    (void)snprintf(url, sizeof(url), "http://127.0.0.1:%u%s", front_port, path);
    struct http_client_request request = {.method = post ? "POST" : "GET",
                                          .url = url,
                                          .body = post ? data : NULL,
                                          .body_size = post ? DATA_BYTES : 0};
    struct http_client_reply reply;
    check_ok(http_client_call(&request, &reply, NULL));
    int status = reply.status;
    check(status != 200 ||
          (reply.body.size == DATA_BYTES && memcmp(reply.body.data, data, DATA_BYTES) == 0));
    http_client_reply_free(&reply);
    return status;
}

static void reads_are_repeated_and_changes_are_not(void **state)
{
    int seen[1000] = {0};
    (void)state;
    for (size_t i = 0; i < DATA_BYTES; i++) {
        data[i] = (char)rand_r(&seed);
    }
    open_all(server, NULL);
    for (int i = 0; i < ROUNDS; i++) {
        check_int(ask(false, "/"), 200);
        seen[ask(true, "/")]++;
        check_int(posts, i + 1);
    }
    check(resumed > 0 && seen[200] > 0 && seen[500] > 0 && seen[503] > 0);
    check_int(seen[200] + seen[500] + seen[503], ROUNDS);
    check_int(ask(false, "/broken"), 503);
    stop_all();
}

/* The servers change places during each check of the healthy one. */
static void a_change_goes_to_the_server_that_was_found_healthy(void **state)
{
    (void)state;
    open_all(one_of_two, "/health");
    int status = ask(true, "/change");
    stop_all();
    check_int(status, 201);
}

TEST_MAIN(cmocka_unit_test(reads_are_repeated_and_changes_are_not),
          cmocka_unit_test(a_change_goes_to_the_server_that_was_found_healthy))
