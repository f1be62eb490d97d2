/* The file with the OS_* variables, which fits the caller's token. */
#include "heads.h"

#include "tessera/base/str.h"

static struct member owner;

static int open_owner(void **state)
{
    int rv = site_open(state);
    make_member("owner", &owner);
    return rv;
}

static int close_owner(void **state)
{
    http_client_reply_free(&last);
    return site_close(state);
}

/* The file; valid until the next call. */
static const char *file(const char *token, const char *query)
{
    return json_str_or(get(token, 200, "/v1/openrc?format=json%s", query)->body, "openrc", "");
}

/* Whether it sets the variable to this value; NULL: not at all. */
static void sets(const char *text, const char *name, const char *value)
{
    char line[600];
    snprintf(line, sizeof(line), "\nexport %s=%s%s%s", name, value != NULL ? "'" : "",
             value != NULL ? value : "", value != NULL ? "'\n" : "");
    if ((strstr(text, line) != NULL) != (value != NULL)) {
        fail_msg("%s in:\n%s", line, text);
    }
}

static void it_has_all_that_clients_need(void **state)
{
    (void)state;
    char url[100];
    snprintf(url, sizeof(url), "%s/identity/v3", s.url);
    const char *text = file(owner.token, "");
    const char *const rows[][2] = {
        {"OS_AUTH_URL", url},
        {"OS_AUTH_TYPE", "password"},
        {"OS_IDENTITY_API_VERSION", "3"},
        {"OS_IMAGE_API_VERSION", "2"},
        {"OS_REGION_NAME", "RegionOne"},
        {"OS_INTERFACE", "public"},
        {"OS_ENDPOINT_TYPE", "public"},
        {"OS_PROJECT_NAME", "owner-project"},
        {"OS_PROJECT_DOMAIN_NAME", "Default"},
        {"OS_USER_DOMAIN_NAME", "Default"},
        {"OS_USERNAME", "owner"},
        {"OS_DOMAIN_NAME", NULL},
        {"OS_PROJECT_ID", NULL},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        sets(text, rows[i][0], rows[i][1]);
    }
    check(strstr(text, " OS_USER_ID OS_USER_DOMAIN_ID ") != NULL);
    check(str_starts(text, "# Read by a shell: . openrc\nunset OS_CLOUD "));
    check(strstr(text, "IFS= read -r os_given") != NULL); /* no password is in it */
    check(strstr(text, "authority is being replaced") == NULL);
    struct sent plain = {.token = owner.token};
    check_int(send_it("GET", "/v1/openrc", plain), 200);
    check_str(reply_header("Content-Type"), "text/plain; charset=utf-8");
    check(strncmp(last.body.data, "# Read by a shell", 17) == 0);
}

static void the_query_chooses_interface_project_and_user(void **state)
{
    (void)state;
    char query[100];
    const char *text = file(owner.token, "&interface=internal&user=it%27s");
    sets(text, "OS_AUTH_URL", "http://inside:9292/identity/v3");
    sets(text, "OS_INTERFACE", "internal");
    check(strstr(text, "\nexport OS_USERNAME='it'\\''s'\n") != NULL);
    text = file(owner.token, "&interface=admin");
    sets(text, "OS_AUTH_URL", "https://holder:9292/identity/v3");
    snprintf(query, sizeof(query), "&project=%s", owner.project);
    sets(file(admin(), query), "OS_PROJECT_NAME", "owner-project");
    struct answer *a = get(owner.token, 400, "/v1/openrc?interface=own");
    check_str(message(a), "The interface must be public, internal or admin.");
    (void)get(owner.token, 404, "/v1/openrc?project=none");
}

/* The name of a user may exist in several domains. The file has to log in the one who works in the
 * project. */
static void the_user_is_named_with_the_right_domain(void **state)
{
    (void)state;
    char domain[33], project[33], there[33], id[33], text[200], query[200];
    create("domain", "{'domain':{'name':'branch'}}", domain);
    snprintf(text, sizeof(text), "{'project':{'name':'desk','domain_id':'%s'}}", domain);
    create("project", text, project);
    make_user("ann", domain, there);
    make_user("bob", domain, id);
    make_user("bob", "default", id);
    make_user("eve", domain, id);
    make_user("eve", "default", id);
    snprintf(text, sizeof(text), "projects/%s", project);
    give(text, id, "member");
    make_user("zoe", domain, id);
    make_user("zoe", "default", text);
    snprintf(text, sizeof(text), "projects/%s", project);
    give(text, id, "member");
    const struct {
        const char *user, *name, *domain;
    } rows[] = {
        {"ann", "ann", "branch"},  /* only there */
        {there, "ann", "branch"},  /* by id */
        {"eve", "eve", "Default"}, /* the one of Default has a role on the project */
        {"zoe", "zoe", "branch"},  /* the other one has it */
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        snprintf(query, sizeof(query), "&project=%s&user=%s", project, rows[i].user);
        const char *made = file(admin(), query);
        sets(made, "OS_USERNAME", rows[i].name);
        sets(made, "OS_USER_DOMAIN_NAME", rows[i].domain);
        sets(made, "OS_PROJECT_DOMAIN_NAME", "branch");
    }
    (void)get(admin(), 409, "/v1/openrc?project=%s&user=bob", project); /* neither has a role */
    (void)get(admin(), 404, "/v1/openrc?project=%s&user=none", project);
    /* Callers who may not see users learn nothing about them. */
    snprintf(query, sizeof(query), "&user=%s", there);
    sets(file(owner.token, query), "OS_USERNAME", there);
    sets(file(owner.token, query), "OS_USER_DOMAIN_NAME", "Default");
}

/* Without a project in the token, it is the one in which the user will want to work. */
static void a_token_without_a_project_gets_the_usual_one(void **state)
{
    (void)state;
    char token[512], user[33], grant[100];
    struct answer *a = login("owner", "pw", NULL);
    check_int(a->status, 201);
    snprintf(token, sizeof(token), "%s", a->subject);
    sets(file(token, ""), "OS_PROJECT_NAME", "owner-project");
    make_user("homeless", "default", user);
    a = login("homeless", "pw", NULL);
    check_int(a->status, 201);
    snprintf(token, sizeof(token), "%s", a->subject);
    const char *text = file(token, "");
    sets(text, "OS_PROJECT_NAME", NULL);
    sets(text, "OS_USERNAME", "homeless");
    make_user("root", "default", user);
    give("system", user, "admin");
    token_for(user, "'system':{'all':true}", token);
    text = file(token, ""); /* there is no project in which this user could log in */
    sets(text, "OS_PROJECT_NAME", NULL);
    sets(text, "OS_SYSTEM_SCOPE", "all");
    snprintf(grant, sizeof(grant), "projects/%s", owner.project);
    give(grant, user, "member");
    text = file(token, "");
    sets(text, "OS_PROJECT_NAME", "owner-project");
    sets(text, "OS_SYSTEM_SCOPE", NULL);
    a = get(admin(), 200, "/identity/v3/projects?name=admin");
    snprintf(grant, sizeof(grant), "projects/%s",
             json_str_or(json_array_get(json_arr(a->body, "projects"), 0), "id", ""));
    give(grant, user, "admin");
    sets(file(token, ""), "OS_PROJECT_NAME", "admin");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_has_all_that_clients_need),
        cmocka_unit_test(the_query_chooses_interface_project_and_user),
        cmocka_unit_test(the_user_is_named_with_the_right_domain),
        cmocka_unit_test(a_token_without_a_project_gets_the_usual_one),
    };
    return cmocka_run_group_tests(tests, open_owner, close_owner);
}
