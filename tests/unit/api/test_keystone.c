/* What clients get where an external Keystone knows the users. Keystone is played: it notes what it
 * is asked. */
#include "heads.h"

#include "tessera/identity/grant.h"
#include "tessera/identity/keystone.h"
#include "tessera/identity/keystone_relay.h"

/* --- Keystone -----------------------------------------------------------------------------------
 */

static char asked[600];     /* the last call */
static int refusal;         /* of the next calls */
static bool job_refused;    /* by Keystone, for the rights of the user there */
static unsigned looks_left; /* before the store would have failed, when Keystone was asked */
static bool at_once;        /* the next checks are answered without waiting */

static const char *or_none(const char *text)
{
    return text != NULL ? text : "-";
}

/* Tokens are "role@project". */
static int judge(struct keystone_check *check)
{
    const char *at = strchr(check->token, '@');
    snprintf(asked, sizeof(asked), "%s %s %s %s", check->method, check->path, check->token,
             or_none(check->service_token));
    if (refusal != 0 || at == NULL) {
        return refusal != 0 ? refusal : TSR_EUNAUTHORIZED;
    }
    check->caller = (struct caller){.scope = SCOPE_PROJECT, .roles = ROLE_READER};
    check->caller.roles |= strncmp(check->token, "member", 6) == 0  ? ROLE_MEMBER
                           : strncmp(check->token, "admin", 5) == 0 ? ROLE_MEMBER | ROLE_ADMIN
                                                                    : 0;
    snprintf(check->caller.project_id, sizeof(check->caller.project_id), "%s", at + 1);
    return 0;
}

static void check_answer(struct task *task)
{
    struct keystone_check *check = container_of(task, struct keystone_check, task);
    check->cb(check, check->status);
}

int keystone_check(struct keystone *k, struct keystone_check *check)
{
    (void)k;
    check->status = judge(check);
    if (at_once) {
        return check->status;
    }
    check->task.run = check_answer;
    loop_post(check->loop, &check->task);
    return TSR_EAGAIN;
}

int keystone_check_grant(struct keystone *k, struct keystone_check *check)
{
    return keystone_check(k, check);
}

static struct task answer_task;
static struct keystone_relay *relayed;
static struct keystone_job *job;

static void relay_answer(struct task *task)
{
    static const char text[] = "HTTP/1.1 201 Created\r\nX-Subject-Token: fresh\r\n\r\n";
    struct keystone_relay *relay = relayed;
    (void)task;
    if (refusal != 0) {
        (void)err_set(&relay->err, refusal, "it is away");
        relay->cb(relay, refusal);
        return;
    }
    memset(&relay->reply, 0, sizeof(relay->reply));
    relay->reply.status = 201;
    check_ok(buf_append(&relay->reply.headers, text, sizeof(text) - 1));
    check_ok(buf_append_str(&relay->reply.body, "{\"token\":{}}"));
    relay->cb(relay, 0);
}

int keystone_relay_start(struct keystone *k, struct keystone_relay *relay)
{
    (void)k;
    char *body = relay->body != NULL ? json_text(relay->body, NULL) : NULL;
    snprintf(asked, sizeof(asked), "%s %s %s %s %s", relay->method, relay->path,
             or_none(relay->token), or_none(relay->subject), or_none(body));
    free(body);
    if (refusal == TSR_EBUSY) {
        return refusal;
    }
    relayed = relay;
    answer_task.run = relay_answer;
    loop_post(relay->loop, &answer_task);
    return 0;
}

static void job_answer(struct task *task)
{
    (void)task;
    struct keystone_job *done = job;
    int status = job_refused ? TSR_EUNAUTHORIZED : 0;
    if (status != 0) {
        (void)err_set(&done->err, status, "The user may not do that.");
    } else {
        done->result = json_pack("{s:s}", "service_id", "s1");
    }
    done->cb(done, status);
}

void keystone_register(struct keystone *k, struct keystone_job *asks)
{
    (void)k;
    snprintf(asked, sizeof(asked), "%s %s %s %s %s %llu", or_none(asks->token), asks->region,
             asks->urls[0], asks->urls[1], asks->urls[2], (unsigned long long)asks->epoch);
    looks_left = kv_mem_fail_after(s.kv, 0);
    job = asks;
    answer_task.run = job_answer;
    loop_post(asks->loop, &answer_task);
}

static int open_keystone(void **state)
{
    static char service; /* nobody looks into it */
    site_keystone = (struct keystone *)(void *)&service;
    return site_open(state);
}

static int close_keystone(void **state)
{
    http_client_reply_free(&last);
    return site_close(state);
}

/* --- tests --------------------------------------------------------------------------------------
 */

static void each_request_is_checked_with_its_tokens(void **state)
{
    (void)state;
    for (int now = 0; now < 2; now++) {
        at_once = now == 1;
        struct sent sent = {.token = "member@p1", .headers = {"X-Service-Token: glance@service"}};
        check_int(send_it("GET", "/v2/images", sent), 200);
        check_str(asked, "GET /v2/images member@p1 glance@service");
        check_int(call("GET", "/v2/images", "nobody", NULL)->status, 401);
        check_str(asked, "GET /v2/images nobody -");
        asked[0] = '\0';
        struct answer *a = call("GET", "/v2/images", NULL, NULL);
        check_int(a->status, 401);
        check_str(a->challenge, "Keystone uri=\"https://keystone:5000\"");
        check_str(asked, "");
        check_int(call("POST", "/v2/images", "reader@p1", "{}")->status, 403);
        a = call("POST", "/v2/images", "member@p1", "{}");
        check_int(a->status, 201);
        check_str(json_str(a->body, "owner"), "p1");
        refusal = TSR_EUNAVAILABLE;
        a = call("GET", "/v2/images", "member@p1", NULL);
        check_int(a->status, 503);
        check_str(message(a), "The identity service does not answer at present.");
        refusal = 0;
    }
    at_once = false;
}

static void the_pages_log_in_through_this_host(void **state)
{
    (void)state;
    struct answer *a =
        call_subject("POST", "/v3/auth/tokens", NULL, NULL, "{'auth':{'identity':{}}}");
    check_int(a->status, 201);
    check_str(a->subject, "fresh");
    check_str(a->vary, "X-Auth-Token");
    check(json_obj(a->body, "token") != NULL);
    check_str(asked, "POST /auth/tokens - - {\"auth\":{\"identity\":{}}}");
    check_int(call_subject("DELETE", "/v3/auth/tokens", "one", "two", NULL)->status, 201);
    check_str(asked, "DELETE /auth/tokens one two -");
    check_int(call("GET", "/v3/auth/projects", "one", NULL)->status, 201);
    check_str(asked, "GET /auth/projects one - -");
    refusal = TSR_EUNAVAILABLE;
    a = call("GET", "/v3/auth/projects", "one", NULL);
    check_int(a->status, 502);
    check_str(message(a), "The login was not checked: it is away.");
    refusal = TSR_EBUSY;
    check_int(call("GET", "/v3/auth/projects", "one", NULL)->status, 503);
    refusal = 0;
    a = call("GET", "/v3/users", "admin@p1", NULL);
    check_int(a->status, 404);
    check_str(message(a), "The identity service is at https://keystone:5000");
}

static void the_service_is_registered_with_its_urls(void **state)
{
    (void)state;
    static const char path[] = "/v1/keystone/register";
    static const struct {
        const char *body, *asks;
    } rows[] = {
        {NULL, "admin@p0 RegionOne https://holder:9292 http://inside:9292 https://holder:9292 1"},
        {"{'region':'two','public_url':'https://a/v2','internal_url':'http://b:1/',"
         "'admin_url':'https://c/x/v2/'}",
         "admin@p0 two https://a http://b:1 https://c/x 1"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct answer *a = call("POST", path, "admin@p0", rows[i].body);
        check_int(a->status, 200);
        check_str(json_str(a->body, "service_id"), "s1");
        check_str(asked, rows[i].asks);
    }
    static const char *const wrong[] = {"{'region':''}", "{'public_url':'ftp://a'}",
                                        "{'internal_url':'a'}", "{'admin_url':'https://u@a/'}"};
    for (size_t i = 0; i < array_len(wrong); i++) {
        struct answer *a = call("POST", path, "admin@p0", wrong[i]);
        check_int(a->status, 400);
        check_str(message(a), "A URL or the region is not valid.");
    }
    job_refused = true;
    struct answer *a = call("POST", path, "admin@p0", NULL);
    check_int(a->status, 403);
    check_str(message(a), "The user may not do that.");
    job_refused = false;
    check_int(call("POST", path, "admin@p0", "[]")->status, 400);
    check_int(call("POST", path, "member@p0", NULL)->status, 403);
}

/* Keystone would send all clients to a wrong address. */
static void nothing_is_registered_that_was_not_read(void **state)
{
    (void)state;
    static const char *const paths[] = {"/v1/keystone/register", "/v1/keystone/unregister"};
    for (size_t i = 0; i < array_len(paths); i++) {
        looks_left = 0;
        for (unsigned n = 1; looks_left == 0; n++) {
            asked[0] = '\0';
            (void)kv_mem_fail_after(s.kv, n);
            struct answer *a = call("POST", paths[i], "admin@p0", NULL);
            check_int(kv_mem_fail_after(s.kv, 0), 0);
            if ((a->status == 200) != (looks_left > 0)) {
                fail_msg("look %u: %d %s", n, a->status, asked);
            }
        }
    }
}

/* The URL of the public endpoint that is stored for @region, or NULL. */
static const char *stored_url(const char *region)
{
    struct answer *a = get("admin@p0", 200, "/v1/keystone/registrations");
    const json_t *list = json_arr(a->body, "registrations");
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (strcmp(json_str(json_array_get(list, i), "region"), region) == 0) {
            return json_str(json_obj(json_array_get(list, i), "urls"), "public");
        }
    }
    return NULL;
}

static void only_what_has_succeeded_is_stored(void **state)
{
    (void)state;
    static const char first[] = "{'region':'r','public_url':'https://first/'}";
    check_int(call("POST", "/v1/keystone/register", "admin@p0", first)->status, 200);
    job_refused = true;
    check_int(call("POST", "/v1/keystone/register", "admin@p0", "{'region':'r'}")->status, 403);
    check_int(call("POST", "/v1/keystone/unregister", "admin@p0", "{'region':'r'}")->status, 403);
    job_refused = false;
    check_int(call("POST", "/v1/keystone/unregister", "admin@p0", "{'region':'other'}")->status,
              200);
    check_str(stored_url("r"), "https://first");
    for (unsigned again = 0; again < 2; again++) {
        struct answer *a = call("POST", "/v1/keystone/unregister", "admin@p0", "{'region':'r'}");
        check_int(a->status, 200);
        check(json_arr(a->body, "warnings") == NULL);
        check(stored_url("r") == NULL);
    }
}

static void projects_are_known_by_their_ids_alone(void **state)
{
    (void)state;
    static const char id[] = "0123456789abcdef0123456789abcdef";
    struct answer *a = get("admin@p0", 200, "/v1/quotas/%s", id);
    check_str(json_str(json_obj(a->body, "quota"), "project_id"), id);
    a = get("admin@p0", 400, "/v1/quotas/demo");
    check_str(message(a), "Keystone manages the projects: give the id of demo.");
    (void)get("admin@p0", 400, "/v1/quotas/%.31s", id);
    (void)get("admin@p0", 400, "/v1/quotas/%.31sg", id);
}

static void users_learn_which_paths_there_are(void **state)
{
    (void)state;
    (void)get("member@p1", 404, "/v2/none");
    (void)get("nobody", 401, "/v2/none");
    asked[0] = '\0';
    (void)get(NULL, 401, "/v2/none");
    check_str(asked, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_request_is_checked_with_its_tokens),
        cmocka_unit_test(the_pages_log_in_through_this_host),
        cmocka_unit_test(the_service_is_registered_with_its_urls),
        cmocka_unit_test(nothing_is_registered_that_was_not_read),
        cmocka_unit_test(only_what_has_succeeded_is_stored),
        cmocka_unit_test(projects_are_known_by_their_ids_alone),
        cmocka_unit_test(users_learn_which_paths_there_are),
    };
    return cmocka_run_group_tests(tests, open_keystone, close_keystone);
}
