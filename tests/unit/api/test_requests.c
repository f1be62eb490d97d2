/* What all routes share: versions in paths, methods, tokens, headers and bodies. */
#include "heads.h"

#include "tessera/model/config.h"

static struct member member;

static int open_member(void **state)
{
    int rv = site_open(state);
    make_member("member", &member);
    return rv;
}

static int get_with(const char *path, const char *header)
{
    return send_it("GET", path, (struct sent){.token = member.token, .headers = {header}});
}

/* --- paths ---------------------------------------------------------------------------------- */

static void each_minor_version_is_the_same_api(void **state)
{
    (void)state;
    static const struct {
        const char *path, *header;
        int status;
    } table[] = {
        {"/v2/images", NULL, 200},
        {"/v2.0/images", NULL, 200},
        {"/v2.18/images", NULL, 200},
        {"/v2.19/images", NULL, 300}, /* there is none: the versions that exist */
        {"/v2.01/images", NULL, 300},
        {"/v2./images", NULL, 300},
        {"/v3.1/images", NULL, 300},
        {"/images", NULL, 300},
        {"/images", "Accept: application/vnd.openstack.images-v2", 200},
        {"/images", "Accept: application/vnd.openstack.images-v2.7", 200},
        {"/images", "Accept: application/vnd.openstack.images-v2.18+json, */*", 200},
        {"/images", "Accept: application/vnd.openstack.images-v2.7;q=1", 200},
        {"/images", "Accept: application/vnd.openstack.images-v2.19", 300},
        {"/images", "Accept: application/vnd.openstack.images-v2.1000000", 300},
        {"/images", "Accept: application/vnd.openstack.images-v1", 300},
        {"/v2/images", "Accept: application/vnd.openstack.images-v2.7", 200},
        {"/", "Accept: application/vnd.openstack.images-v2.7", 300},
        {"/", NULL, 300},
        {"", NULL, 300},
        {"/versions", NULL, 200},
        {"/versions/", NULL, 200},
    };
    for (size_t n = 0; n < array_len(table); n++) {
        int status = get_with(table[n].path, table[n].header);
        if (status != table[n].status) {
            print_message("%s\n", table[n].path);
        }
        check_int(status, table[n].status);
    }
    json_t *body = json_parse(last.body.data, last.body.size),
           *versions = json_arr(body, "versions");
    check_int(json_array_size(versions), 19);
    check_str(json_str(json_array_get(versions, 0), "status"), "CURRENT");
    check_str(json_str(json_array_get(versions, 1), "status"), "SUPPORTED");
    json_decref(body);
}

static void a_browser_is_led_to_the_pages(void **state)
{
    (void)state;
    static const char page[] = "Accept: text/html,*/*;q=0.8";
    check_int(get_with("/", page), 302);
    check_str(reply_header("Location"), "ui/");
    check_str(reply_header("Vary"), "Accept");
    check_int(get_with("/", "Accept: text/html, application/json"), 300);
    check_int(get_with("/other", page), 300);
    check_int(send_it("POST", "/", (struct sent){.headers = {page}, .body = "", .type = ""}), 300);
}

static void methods_that_a_path_lacks_are_named(void **state)
{
    (void)state;
    static const struct {
        const char *method, *path, *allow;
    } table[] = {
        {"DELETE", "/v2/images", "GET, POST"},
        {"PUT", "/v2/images/x", "GET, PATCH, DELETE"},
        {"DELETE", "/v2.3/images/x/file", "GET, PUT"},
        {"GET", "/v2/images/x/tags/a/b", "PUT, DELETE"},
        {"PATCH", "/identity/v3/auth/tokens", "POST, GET, DELETE"},
    };
    for (size_t n = 0; n < array_len(table); n++) {
        check_int(send_it(table[n].method, table[n].path, (struct sent){.token = member.token}),
                  405);
        check_str(reply_header("Allow"), table[n].allow);
    }
    check_int(send_it("HEAD", "/v2/images", (struct sent){.token = member.token}), 200);
}

static void paths_that_lead_nowhere(void **state)
{
    (void)state;
    char challenge[128];
    static const char *const known[] = {
        "/v1/none",      "/identity/none",
        "/metrics/none", "/health/none",
        "/ui/a/b",       "/%zz",
        "/v1/images/x/", "/1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/17"};
    for (size_t n = 0; n < array_len(known); n++) {
        check_int(send_it("GET", known[n], (struct sent){.token = NULL}), 404);
    }
    static const char *const of_images[] = {"/v2",         "/v2/",           "/v2/none",
                                            "/v2/images/", "/v2/images/x/y", "/v2/images/x/tags/"};
    snprintf(challenge, sizeof(challenge), "Keystone uri=\"%s/identity/v3\"", s.url);
    for (size_t n = 0; n < array_len(of_images); n++) { /* only users learn that */
        check_int(send_it("GET", of_images[n], (struct sent){.token = NULL}), 401);
        check_str(reply_header("WWW-Authenticate"), challenge);
        check_int(get_with(of_images[n], NULL), 404);
    }
    check_int(get_with("/v2/images?name=%ff", NULL), 400);
}

/* --- callers -------------------------------------------------------------------------------- */

static void a_request_needs_a_valid_token(void **state)
{
    (void)state;
    static char long_one[TOKEN_TEXT_MAX + 2];
    memset(long_one, 'x', TOKEN_TEXT_MAX + 1);
    const char *const tokens[] = {NULL, "", "x", "tsr1.x", long_one};
    static const char *const paths[] = {"/v2/images", "/v2/none", "/v1/quotas"};
    for (size_t n = 0; n < array_len(tokens); n++) {
        for (size_t p = 0; p < array_len(paths); p++) {
            check_int(send_it("GET", paths[p], (struct sent){.token = tokens[n]}), 401);
        }
    }
}

static void the_cluster_belongs_to_its_administrators(void **state)
{
    (void)state;
    static const struct {
        const char *method, *paths[12];
    } table[] = {
        {"GET",
         {"/v1/status", "/v1/hosts", "/v1/hosts/a/drain", "/v1/hosts/a/ok-to-stop", "/v1/rebalance",
          "/v1/replicas", "/v1/settings", "/v1/images/a/replicas", "/v1/images/a/inspect",
          "/v1/backup", "/v1/certs"}},
        {"GET", {"/v1/quotas", "/v1/quotas/a", "/v1/origins", "/v1/hosts/a/orphans"}},
        {"POST",
         {"/v1/rebalance", "/v1/admin-endpoint", "/v1/join-tokens", "/v1/leader/transfer",
          "/v1/scrub", "/v1/images/a/verify", "/v1/images/check", "/v1/certs/renew",
          "/v1/certs/authority"}},
        {"PUT", {"/v1/settings/a", "/v1/images/a/replicas", "/v1/images/a/origin", "/v1/quotas/a"}},
        {"PATCH", {"/v1/hosts/a"}},
        {"DELETE", {"/v1/hosts/a", "/v1/rebalance", "/v1/orphans", "/v1/quotas/a"}},
    };
    for (size_t n = 0; n < array_len(table); n++) {
        for (const char *const *path = table[n].paths; *path != NULL; path++) {
            int status = send_it(table[n].method, *path, (struct sent){.token = member.token});
            if (status != 403) {
                print_message("%s %s\n", table[n].method, *path);
            }
            check_int(status, 403);
            check(reply_says("This needs the role admin."));
            check_int(send_it(table[n].method, *path, (struct sent){.token = NULL}), 401);
        }
    }
    static const char *const local[] = {"/v1/init", "/v1/join-cluster", "/v1/restore"};
    for (size_t n = 0; n < array_len(local); n++) { /* only root of the host finds these */
        struct sent sent = {.token = admin(), .type = "application/json", .body = "{}", .size = 2};
        check_int(send_it("POST", local[n], sent), 404);
    }
}

/* --- headers and bodies --------------------------------------------------------------------- */

/* Two readers of such a request could believe different things. */
static void some_headers_come_once(void **state)
{
    (void)state;
    static const char *const single[] = {
        "X-Auth-Token",           "X-Subject-Token",    "X-Service-Token",  "Content-Type",
        "X-OpenStack-Image-Size", "X-Image-Meta-Store", "Idempotency-Key",  "Range",
        "Content-Range",          "X-Tessera-Piece",    "X-Tessera-SHA256", "X-Tessera-Data"};
    for (size_t n = 0; n < array_len(single); n++) {
        char one[64], two[64], want[100];
        snprintf(one, sizeof(one), "%s: a", single[n]);
        snprintf(two, sizeof(two), "%s: a", single[n]);
        two[0] = (char)(two[0] | 0x20); /* in any case */
        snprintf(want, sizeof(want), "The header %s was sent more than once.", single[n]);
        check_int(send_it("GET", "/versions", (struct sent){.headers = {one, two}}), 400);
        check(reply_says(want));
        check_int(send_it("GET", "/versions", (struct sent){.headers = {one}}), 200);
    }
    check_int(send_it("GET", "/versions", (struct sent){.headers = {"X-Other: a", "X-Other: b"}}),
              200);
}

static int post_image(const char *body, size_t size)
{
    return send_it(
        "POST", "/v2/images",
        (struct sent){
            .token = member.token, .type = "application/json", .body = body, .size = size});
}

static void bodies_are_whole_json_texts(void **state)
{
    (void)state;
    check_int(post_image("", 0), 400);
    check(reply_says("A body is expected"));
    check_int(post_image("{", 1), 400);
    check(reply_says("Malformed JSON in request body: "));
    check_int(post_image("[]", 2), 400);
    check_int(post_image("{}", 2), 201);
    check(strstr(reply_header("Location"), "/v2/images/") != NULL);
    char *big = malloc((1 << 20) + 1);
    check(big != NULL);
    memset(big, ' ', (1 << 20) + 1);
    memcpy(big, "{}", 2);
    check_int(post_image(big, 1 << 20), 201);
    check_int(post_image(big, (1 << 20) + 1), 413);
    check(reply_says("Request body is too large."));
    free(big);
    struct sent sent = {.token = member.token, .type = "text/plain", .body = "x", .size = 1};
    check_int(send_it("DELETE", "/v2/images/none", sent), 400);
    check(reply_says("A body is not expected with this request."));
    sent.size = 0;
    check_int(send_it("DELETE", "/v2/images/none", sent), 404);
}

static void a_patch_has_one_of_two_media_types(void **state)
{
    (void)state;
    static const char v20[] = "application/openstack-images-v2.0-json-patch",
                      v21[] = "application/openstack-images-v2.1-json-patch",
                      old_text[] = "[{\"replace\":\"/name\",\"value\":\"a\"}]",
                      text[] = "[{\"op\":\"replace\",\"path\":\"/name\",\"value\":\"b\"}]";
    static const struct {
        const char *type, *body;
        int status;
    } rows[] = {{v20, old_text, 200},
                {v21, text, 200},
                {v20, text, 400},
                {v21, old_text, 400},
                {v21, "", 400},
                {v21, "[", 400},
                {"application/json", text, 415},
                {NULL, text, 415}};
    char path[300];
    check_int(post_image("{}", 2), 201);
    snprintf(path, sizeof(path), "%s", strstr(reply_header("Location"), "/v2/images/"));
    for (size_t n = 0; n < array_len(rows); n++) {
        struct sent sent = {.token = member.token,
                            .type = rows[n].type,
                            .body = rows[n].body,
                            .size = strlen(rows[n].body)};
        check_int(send_it("PATCH", path, sent), rows[n].status);
        check((strstr(reply_header("Accept-Patch"), v21) != NULL) == (rows[n].status == 415));
    }
}

/* Clients of the Image API read errors as Glance writes them. */
static void errors_have_the_form_that_was_asked_for(void **state)
{
    (void)state;
    struct sent sent = {.token = member.token,
                        .headers = {"Accept: text/html", "User-Agent: curl/8"}};
    check_int(send_it("GET", "/v2/images/none", sent), 404);
    check_str(reply_header("Content-Type"), "text/html; charset=utf-8");
    check_str(reply_header("Vary"), "Accept");
    check_ok(buf_append(&last.body, "", 1));
    check(strstr(last.body.data, "<h1>404 Not Found</h1>") != NULL);
    check(strstr(last.body.data, "No image found with ID none") != NULL);
    check_int(send_it("GET", "/v1/uploads/none", sent), 404); /* of another API */
    check_str(reply_header("Content-Type"), "application/json");
}

/* Pages of the cluster's own hosts may go on with another host; others get no answer to read. */
static void pages_of_the_cluster_may_ask_every_host(void **state)
{
    (void)state;
    static const struct {
        const char *origin;
        bool known;
    } rows[] = {{"Origin: https://holder:9292", true},
                {"Origin: https://holder:9293", false},
                {"Origin: http://holder:9292", false},
                {"Origin: null", false}};
    for (size_t n = 0; n < array_len(rows); n++) {
        const char *want = rows[n].known ? rows[n].origin + 8 : "";
        struct sent sent = {.headers = {rows[n].origin, "Access-Control-Request-Headers: X-Mine"}};
        check_int(send_it("GET", "/versions", sent), 200);
        check_str(reply_header("Access-Control-Allow-Origin"), want);
        check_str(reply_header("Vary"), "Origin");
        check((strstr(reply_header("Access-Control-Expose-Headers"), "X-Subject-Token") != NULL) ==
              rows[n].known);
        check_int(send_it("OPTIONS", "/v2/images", sent), 200);
        check_str(reply_header("Access-Control-Allow-Methods"),
                  rows[n].known ? "GET, HEAD, PUT, POST, PATCH, DELETE" : "");
        check_str(reply_header("Access-Control-Max-Age"), rows[n].known ? "3600" : "");
        check_str(reply_header("Allow"), "GET, POST");
        check_str(reply_header("Access-Control-Allow-Origin"), want);
        check((strstr(reply_header("Access-Control-Allow-Headers"), ", X-Mine") != NULL) ==
              rows[n].known);
    }
    struct sent odd = {.headers = {rows[0].origin, "Access-Control-Request-Headers: a;b"}};
    check_int(send_it("OPTIONS", "/v2/images", odd), 200);
    check(strstr(reply_header("Access-Control-Allow-Headers"), "a;b") == NULL);
}

/* The settings change while the host runs. This test is the last one. */
static void portals_are_allowed_by_name(void **state)
{
    (void)state;
    char *named[] = {"https://other", "https://portal"}, *all[] = {"*"}, endpoint[700];
    const struct config_list lists[] = {{.items = named, .count = 2}, {.items = all, .count = 1}};
    static const char *const origins[] = {"https://portal", "https://portal:444", "https://other"};
    for (size_t n = 0; n < array_len(lists); n++) {
        struct api_options options = {.public_endpoint = "",
                                      .internal_endpoint = "",
                                      .region = "",
                                      .cors_origins = &lists[n]};
        api_reconfigure(s.api, &options);
        for (size_t i = 0; i < array_len(origins); i++) {
            char header[64];
            snprintf(header, sizeof(header), "Origin: %s", origins[i]);
            check_int(get_with("/versions", header), 200);
            check_str(reply_header("Access-Control-Allow-Origin"),
                      n == 0 && i == 1 ? "" : origins[i]);
        }
        snprintf(endpoint, sizeof(endpoint), "https://a/%0600d", 7); /* longer than any link */
        options.public_endpoint = endpoint;
        api_reconfigure(s.api, &options);
        check_int(get_with("/versions", NULL), 200);
        check_int(get_with("/ui/", NULL), 404);
        check(reply_says("The web UI is turned off (ui = no)."));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_minor_version_is_the_same_api),
        cmocka_unit_test(a_browser_is_led_to_the_pages),
        cmocka_unit_test(methods_that_a_path_lacks_are_named),
        cmocka_unit_test(paths_that_lead_nowhere),
        cmocka_unit_test(a_request_needs_a_valid_token),
        cmocka_unit_test(the_cluster_belongs_to_its_administrators),
        cmocka_unit_test(some_headers_come_once),
        cmocka_unit_test(bodies_are_whole_json_texts),
        cmocka_unit_test(a_patch_has_one_of_two_media_types),
        cmocka_unit_test(errors_have_the_form_that_was_asked_for),
        cmocka_unit_test(pages_of_the_cluster_may_ask_every_host),
        cmocka_unit_test(portals_are_allowed_by_name),
    };
    return cmocka_run_group_tests(tests, open_member, site_close);
}
