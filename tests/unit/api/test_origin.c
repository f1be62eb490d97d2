/* Names and addresses behind proxies: what a request over a real connection comes to. The other end
 * of the connection is 127.0.0.1. */
#include "test.h"

#include <stdlib.h>

#include "api/face.h"
#include "tessera/model/config.h"
#include "tessera/sys/http_client.h"

static struct {
    struct loop *loop;
    struct http_server *server;
    struct task stop;
    unsigned port;
    struct api_options options;
} s;

static void answer(void *arg, struct http_req *http)
{
    struct api_req r = {.http = http, .o = &s.options};
    char origin[512], client[API_CLIENT_TEXT], text[1024];
    (void)arg;
    api_prefix_skip(&r);
    http_set_header(http, "X-Path", http_path(http));
    api_public_url(&r, origin, sizeof(origin));
    api_client(&r, client);
    client[strcspn(client, ":")] = '\0'; /* without the port of the connection */
    int n = snprintf(text, sizeof(text), "%s %s", origin, client);
    http_reply(http, 200, "text/plain", text, (size_t)n);
}

static int open_site(void **state)
{
    struct err err = {0};
    (void)state;
    check_ok(uv_loop_create("site", &s.loop));
    check_ok(http_server_new(s.loop, NULL, answer, NULL, &s.server));
    check_ok(http_server_listen(s.server, "127.0.0.1:0", NULL, &s.port, &err));
    check_ok(uv_loop_start_thread(s.loop));
    return 0;
}

static void closed(void *arg)
{
    (void)arg;
    uv_loop_stop(s.loop);
}

static void stop_now(struct task *task)
{
    (void)task;
    http_server_close(s.server, 0, closed, NULL);
}

static int close_site(void **state)
{
    (void)state;
    s.stop.run = stop_now;
    loop_post(s.loop, &s.stop);
    uv_loop_join(s.loop);
    uv_loop_free(s.loop);
    return 0;
}

/* @proxies: one network, or NULL. Up to three headers. */
static void comes_to(const char *proxies, const char *const headers[3], const char *want)
{
    char url[64], item[64], text[1024];
    char *items[] = {item};
    struct config_list list = {.items = items, .count = proxies != NULL};
    struct http_client_reply reply;
    struct err err = {0};
    snprintf(item, sizeof(item), "%s", proxies != NULL ? proxies : "");
    s.options.trusted_proxies = &list;
    snprintf(url, sizeof(url), "http://127.0.0.1:%u/", s.port);
    struct http_client_request request = {.method = "GET", .url = url, .timeout_ms = 20000};
    const char *all[4] = {"Host: inner:9292"};
    request.headers = all;
    request.header_count = 1;
    for (size_t i = 0; i < 3 && headers[i] != NULL; i++) {
        all[request.header_count++] = headers[i];
    }
    check_ok(http_client_call(&request, &reply, &err));
    snprintf(text, sizeof(text), "%.*s", (int)reply.body.size, reply.body.data);
    check_str(text, want);
    http_client_reply_free(&reply);
}

#define PROTO "X-Forwarded-Proto: "
#define HOST "X-Forwarded-Host: "
#define FOR "X-Forwarded-For: "
#define SAYS(...) ((const char *const[3]){__VA_ARGS__})

static void nobody_is_believed_unless_trusted(void **state)
{
    (void)state;
    const char *const *all = SAYS(PROTO "https", HOST "images.example.org", FOR "198.51.100.7");
    comes_to(NULL, all, "http://inner:9292 127.0.0.1");
    comes_to("10.0.0.0/8", all, "http://inner:9292 127.0.0.1");
    comes_to("127.0.0.0/8", all, "https://images.example.org 198.51.100.7");
}

static void what_a_proxy_leaves_out_is_the_connections(void **state)
{
    (void)state;
    comes_to("127.0.0.1", SAYS(NULL), "http://inner:9292 127.0.0.1");
    comes_to("127.0.0.1", SAYS(PROTO "HTTPS"), "https://inner:9292 127.0.0.1");
    comes_to("127.0.0.1", SAYS(HOST "out:444"), "http://out:444 127.0.0.1");
    comes_to("127.0.0.1", SAYS(HOST "[2001:db8::1]:444"), "http://[2001:db8::1]:444 127.0.0.1");
}

/* A proxy adds its own behind what the client made up. */
static void the_last_item_is_the_proxys_own(void **state)
{
    (void)state;
    comes_to("127.0.0.1", SAYS(PROTO "http, https", HOST "evil.example, images.example.org"),
             "https://images.example.org 127.0.0.1");
    comes_to("127.0.0.1", SAYS(HOST "evil.example", HOST "images.example.org"),
             "http://images.example.org 127.0.0.1");
    comes_to("127.0.0.1", SAYS(FOR "192.0.2.66, 198.51.100.7"), "http://inner:9292 198.51.100.7");
    comes_to("127.0.0.1", SAYS(FOR "192.0.2.66", FOR "198.51.100.7 , "),
             "http://inner:9292 198.51.100.7");
    comes_to("127.0.0.0/8", SAYS(FOR "192.0.2.66, 198.51.100.7, 127.0.0.9:80"),
             "http://inner:9292 198.51.100.7");
}

static void hostile_values_reach_no_link(void **state)
{
    (void)state;
    static const char *const hosts[] = {
        HOST "evil/../x", HOST "a\"><script>", HOST "user@evil", HOST "a b",
        HOST "a?x=",      HOST "a#b",          HOST ",",         HOST "caf\xc3\xa9.example"};
    for (size_t i = 0; i < array_len(hosts); i++) {
        comes_to("127.0.0.1", SAYS(hosts[i]), "http://inner:9292 127.0.0.1");
    }
    comes_to("127.0.0.1", SAYS(PROTO "javascript"), "http://inner:9292 127.0.0.1");
    comes_to("127.0.0.1", SAYS(PROTO "https://evil/?"), "http://inner:9292 127.0.0.1");
    comes_to("127.0.0.1", SAYS(FOR "198.51.100.7, unknown"), "http://inner:9292 127.0.0.1");
    comes_to("127.0.0.1", SAYS(FOR "198.51.100.7\\n"), "http://inner:9292 127.0.0.1");
}

static void the_public_endpoint_goes_before_all(void **state)
{
    (void)state;
    s.options.public_endpoint = "https://set.example";
    comes_to("127.0.0.1", SAYS(HOST "images.example.org"), "https://set.example 127.0.0.1");
    s.options.public_endpoint = "https://set.example/images//"; /* paths are appended to it */
    comes_to("127.0.0.1", SAYS(NULL), "https://set.example/images 127.0.0.1");
    s.options.public_endpoint = NULL;
}

static void path_comes_to(const char *endpoint, const char *path, const char *want)
{
    static const struct config_list nobody;
    char url[128], found[128];
    struct http_client_reply reply;
    struct err err = {0};
    s.options.trusted_proxies = &nobody;
    s.options.public_endpoint = endpoint;
    snprintf(url, sizeof(url), "http://127.0.0.1:%u%s", s.port, path);
    struct http_client_request request = {.method = "GET", .url = url, .timeout_ms = 20000};
    check_ok(http_client_call(&request, &reply, &err));
    assert_true(http_client_header(&reply, "X-Path", found, sizeof(found)));
    check_str(found, want);
    http_client_reply_free(&reply);
    s.options.public_endpoint = NULL;
}

static void a_proxy_may_pass_on_the_path_of_public_endpoint(void **state)
{
    (void)state;
    static const char glance[] = "https://set.example/glance/", images[] = "http://a/images";
    path_comes_to(glance, "/glance/v2/images?limit=1", "/v2/images");
    path_comes_to(glance, "/glance/v2.7/images", "/v2.7/images");
    path_comes_to(glance, "/glance/", "/");
    path_comes_to(glance, "/v2/images", "/v2/images");
    path_comes_to(glance, "/glance", "/glance");
    path_comes_to(glance, "/glancex/v2/images", "/glancex/v2/images");
    path_comes_to(glance, "/glance/glance/v2/images", "/glance/glance/v2/images");
    path_comes_to(images, "/images/v2/images", "/v2/images");
    path_comes_to(images, "/images/7", "/images/7"); /* ours, with a version in Accept */
    path_comes_to("https://set.example/v2", "/v2/v2", "/v2/v2");
    path_comes_to("https://set.example", "/glance/v2/images", "/glance/v2/images");
    path_comes_to(NULL, "/glance/v2/images", "/glance/v2/images");
}

#define with(test) cmocka_unit_test_setup_teardown(test, open_site, close_site)
TEST_MAIN(with(nobody_is_believed_unless_trusted), with(what_a_proxy_leaves_out_is_the_connections),
          with(the_last_item_is_the_proxys_own), with(hostile_values_reach_no_link),
          with(the_public_endpoint_goes_before_all),
          with(a_proxy_may_pass_on_the_path_of_public_endpoint))
