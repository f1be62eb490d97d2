/* The cluster's own origins: as browsers write them, and nothing that could mean more in a header.
 */
#include "site.h"

static void add_host(int number, const char *url)
{
    char text[700];
    snprintf(text, sizeof(text),
             "{'op':'host.add','name':'h%d','zone':'','roles':['image'],'api_url':'%s',"
             "'peer_address':'127.0.0.1:%d','raft_address':'127.0.0.1:%d','version':'1'}",
             number, url, 100 + number, 200 + number);
    store_now(text);
}

static void policy_of_page(char out[4096])
{
    char url[100];
    struct http_client_reply reply;
    struct err err = {0};
    snprintf(url, sizeof(url), "%s/ui/", s.url);
    struct http_client_request request = {.method = "GET", .url = url, .timeout_ms = DEADLINE};
    check_ok(http_client_call(&request, &reply, &err));
    check_int(reply.status, 200);
    check(http_client_header(&reply, "Content-Security-Policy", out, 4096));
    http_client_reply_free(&reply);
}

static void hosts_are_named_as_browsers_do(void **state)
{
    static const char *const urls[] = {
        "https://Images.example.ORG:443/",
        "http://[::1]:80",
        "https://[FD00:0:0::0:1]:9292",
        "https://192.0.2.1:9292/v2/",
        /* and those that are left out: */
        "https://a;script-src:1",
        "https://a b:1",
        "https://a,b:1",
        "https://",
        "ftp://a:1",
        "a:9292",
        "",
    };
    char policy[4096];
    (void)state;
    for (size_t i = 0; i < array_len(urls); i++) {
        add_host((int)i, urls[i]);
    }
    policy_of_page(policy);
    check_str(
        strstr(policy, "connect-src"),
        "connect-src 'self' https://holder:9292 https://images.example.org http://* https://*:9292 "
        "https://192.0.2.1:9292");
    struct answer *a = get(admin(), 200, "/v1/endpoints");
    const json_t *list = json_arr(a->body, "endpoints");
    check_int(json_array_size(list), 5);
    check_str(json_str(json_array_get(list, 3), "url"), "https://[fd00::1]:9292");
    check_str(json_str(json_array_get(list, 1), "url"), "https://images.example.org");
    check_str(json_str(json_array_get(list, 4), "url"), "https://192.0.2.1:9292/v2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(hosts_are_named_as_browsers_do)};
    return cmocka_run_group_tests(tests, site_open, site_close);
}
