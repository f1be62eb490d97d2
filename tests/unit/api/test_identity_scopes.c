/* What users may ask a scope for, and the projects, domains and roles that scopes are made of. */
#include "site.h"

#include "tessera/base/str.h"

static char domain[33]; /* besides Default */

static void options(struct api_options *o)
{
    o->virtual_url = "https://virtual:9292/";
}

static int open_domain(void **state)
{
    site_options = options;
    int rv = site_open(state);
    create("domain", "{'domain':{'name':'branch'}}", domain);
    return rv;
}

/* --- tags ------------------------------------------------------------------------------------ */

/* The names of the domain's projects that the query finds, each of which is one letter. */
static const char *found(const char *query)
{
    static char names[20];
    size_t i;
    json_t *project;
    struct answer *a = get(admin(), 200, "/v3/projects?domain_id=%s&%s", domain, query);
    names[0] = '\0';
    json_array_foreach(json_arr(a->body, "projects"), i, project)
    {
        strncat(names, json_str_or(project, "name", "?"), 1);
    }
    return names;
}

static void projects_are_found_by_their_tags(void **state)
{
    (void)state;
    static const char *const tags[] = {"'x','yy'", "'yy'", ""};
    static const struct {
        const char *query;
        unsigned found; /* a bit for each project */
    } rows[] = {
        {"tags=x", 1},
        {"tags=yy", 3},
        {"tags=x,yy", 1},
        {"tags=yy,x", 1},
        {"tags=y", 0},
        {"tags=x,z", 0},
        {"tags-any=x,z", 1},
        {"tags-any=z,yy", 3},
        {"tags-any=z", 0},
        {"not-tags=x,yy", 6},
        {"not-tags=yy", 4},
        {"not-tags=z", 7},
        {"not-tags-any=yy", 4},
        {"not-tags-any=x,z", 6},
        {"tags=yy&not-tags=x", 2},
        {"limit=10", 7},
        {"not-tags-any=x,yy", 4},
    };
    for (size_t i = 0; i < array_len(tags); i++) {
        char text[200], id[33];
        snprintf(text, sizeof(text), "{'project':{'name':'%c','domain_id':'%s','tags':[%s]}}",
                 (char)('a' + i), domain, tags[i]);
        create("project", text, id);
    }
    for (size_t i = 0; i < array_len(rows); i++) {
        const char *names = found(rows[i].query);
        unsigned bits = 0;
        for (const char *p = names; *p != '\0'; p++) {
            bits |= 1U << (*p - 'a');
        }
        if (bits != rows[i].found) {
            print_message("%s: %s\n", rows[i].query, names);
        }
        check_int(bits, rows[i].found);
    }
}

/* --- fields that are refused -------------------------------------------------------------------
 */

static void what_does_not_fit_is_refused(void **state)
{
    (void)state;
    static const struct {
        const char *method, *path, *body;
        int status;
        const char *says;
    } rows[] = {
        {"POST", "/v3/projects", "{'project':{'name':'p','tags':1}}", 400, "Invalid input for"},
        {"POST", "/v3/projects", "{'project':{'name':'p','tags':['a',1]}}", 400, "Invalid input"},
        {"POST", "/v3/projects", "{'project':{'name':'p','options':1}}", 400, "Invalid input for"},
        {"POST", "/v3/projects", "{'project':{'name':'p','is_domain':true}}", 400,
         "A project that acts as a domain is not supported."},
        {"POST", "/v3/projects", "{'project':{'name':'p','parent_id':'q'}}", 400,
         "Projects within projects are not supported."},
        {"POST", "/v3/projects", "{'project':{'name':'p','domain_id':'q'}}", 404,
         "Could not find domain: q."},
        {"POST", "/v3/domains", "{'domain':{'name':'p','options':1}}", 400, "Invalid input for"},
        {"POST", "/v3/domains", "{'domain':{'name':'p','tags':1}}", 400, "Invalid input for"},
        {"POST", "/v3/domains",
         "{'domain':{'name':'p','explicit_domain_id':'0123456789abcdef0123456789abcdeg'}}", 400,
         "Invalid input for field 'explicit_domain_id'."},
        {"POST", "/v3/domains",
         "{'domain':{'name':'p','explicit_domain_id':'0123456789abcdef0123456789abcde'}}", 400,
         "Invalid input for field 'explicit_domain_id'."},
        {"POST", "/v3/users", "{'user':{'name':'p','options':1}}", 400, "Invalid input for"},
        {"PATCH", "/v3/domains/default", "{'domain':{'enabled':false}}", 403,
         "You are not authorized to perform the requested action: identity:update_domain, as"},
        {"DELETE", "/v3/domains/default", NULL, 403, "Cannot delete a domain that is enabled"},
        {"DELETE", "/v3/domains/none", NULL, 404, "Could not find domain: none."},
        {"GET", "/v3/roles/none", NULL, 404, "Could not find role: none."},
        {"GET", "/v3/endpoints/none", NULL, 404, ""},
        {"POST", "/v1/keystone/register", NULL, 409, "Identity is embedded: there is no Keystone"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct answer *a = call(rows[i].method, rows[i].path, admin(), rows[i].body);
        if (a->status != rows[i].status || !str_starts(message(a), rows[i].says)) {
            print_message("%s %s: %d %s\n", rows[i].method, rows[i].path, a->status, message(a));
        }
        check_int(a->status, rows[i].status);
        check(str_starts(message(a), rows[i].says));
    }
}

static void a_thing_stays_in_its_domain(void **state)
{
    (void)state;
    static const char *const kinds[] = {"project", "user"};
    for (size_t i = 0; i < array_len(kinds); i++) {
        char text[200], id[33], path[100], want[100];
        snprintf(text, sizeof(text), "{'%s':{'name':'settled','description':'d'}}", kinds[i]);
        create(kinds[i], text, id);
        snprintf(path, sizeof(path), "/v3/%ss/%s", kinds[i], id);
        snprintf(text, sizeof(text), "{'%s':{'domain_id':'%s'}}", kinds[i], domain);
        snprintf(want, sizeof(want), "The domain of a %s cannot be changed.", kinds[i]);
        struct answer *a = call("PATCH", path, admin(), text);
        check_int(a->status, 400);
        check_str(message(a), want);
        snprintf(text, sizeof(text), "{'%s':{'domain_id':'default','description':null}}", kinds[i]);
        a = call("PATCH", path, admin(), text);
        check_int(a->status, 200);
        const char *left = json_str(json_obj(a->body, kinds[i]), "description");
        check(i == 0 ? left != NULL && strcmp(left, "d") == 0 : left == NULL);
    }
}

/* --- scopes ------------------------------------------------------------------------------------
 */

static size_t listed(const char *token, const char *what)
{
    return json_array_size(json_arr(get(token, 200, "/v3/auth/%s", what)->body, what));
}

static void users_see_the_scopes_that_they_have(void **state)
{
    (void)state;
    char user[33], where[100], path[100], id[33], token[512];
    make_user("wide", "default", user);
    snprintf(token, sizeof(token), "%s", login("wide", "pw", NULL)->subject);
    check_int(listed(token, "domains"), 0);
    check_int(listed(token, "system"), 0);
    create("domain", "{'domain':{'name':'short-lived'}}", id);
    snprintf(where, sizeof(where), "domains/%s", id);
    give(where, user, "member");
    snprintf(where, sizeof(where), "domains/%s", domain);
    give(where, user, "member");
    give(where, user, "reader");
    give("system", user, "reader");
    check_int(listed(token, "domains"), 2);
    const json_t *all =
        json_array_get(json_arr(get(token, 200, "/v3/auth/system")->body, "system"), 0);
    check(json_bool(all, "all", false));
    snprintf(path, sizeof(path), "/v3/domains/%s", id);
    check_int(call("PATCH", path, admin(), "{'domain':{'enabled':false}}")->status, 200);
    const json_t *left =
        json_array_get(json_arr(get(token, 200, "/v3/auth/domains")->body, "domains"), 0);
    check_str(json_str(left, "id"), domain);
    check_int(listed(token, "domains"), 1);
    check_int(call("DELETE", path, admin(), NULL)->status, 204);
    (void)get(admin(), 404, "/v3/domains/%s", id);
}

static void roles_are_the_same_for_all_domains(void **state)
{
    (void)state;
    char path[200], user[33];
    struct answer *a = get(admin(), 200, "/v3/roles/%s", role_id("reader"));
    check_str(json_str(json_obj(a->body, "role"), "name"), "reader");
    check_int(json_array_size(json_arr(get(admin(), 200, "/v3/roles?domain_id=")->body, "roles")),
              IDENTITY_ROLES);
    check_int(json_array_size(json_arr(get(admin(), 200, "/v3/roles?domain_id=x")->body, "roles")),
              0);
    make_user("plain", "default", user);
    snprintf(path, sizeof(path), "/v3/domains/%s/users/%s/roles/none", domain, user);
    a = call("PUT", path, admin(), NULL);
    check_int(a->status, 404);
    check_str(message(a), "Could not find role: none.");
}

/* Whoever administers a domain must not become more by way of its users. */
static void an_administrator_of_a_domain_does_not_change_who_may_more(void **state)
{
    (void)state;
    char boss[512], user[33], path[200], where[100];
    make_boss("boss", domain, boss);
    make_user("guest", domain, user);
    snprintf(path, sizeof(path), "/v3/users/%s", user);
    check_int(call("PATCH", path, boss, "{'user':{'email':'a@b'}}")->status, 200);
    struct answer *a = get(admin(), 200, "/v3/projects?name=admin");
    snprintf(where, sizeof(where), "projects/%s",
             json_str_or(json_array_get(json_arr(a->body, "projects"), 0), "id", ""));
    give(where, user, "reader");
    check_int(call("PATCH", path, boss, "{'user':{'email':null}}")->status, 200);
    give(where, user, "admin");
    check_int(call("PATCH", path, boss, "{'user':{'password':'x'}}")->status, 403);
    check_int(call("DELETE", path, boss, NULL)->status, 403);
    snprintf(path, sizeof(path), "/v3/system/users/%s/roles/%s", user, role_id("reader"));
    check_int(call("PUT", path, boss, NULL)->status, 403);
    for (int admins = 0; admins < 2; admins++) {
        snprintf(path, sizeof(path), "/v3/domains/%s/users/%s/roles/%s", domain, user,
                 role_id(admins ? "admin" : "member"));
        check_int(call("PUT", path, boss, NULL)->status, admins ? 403 : 204);
        snprintf(where, sizeof(where), "domains/%s", domain);
        give(where, user, admins ? "admin" : "member");
        check_int(call("DELETE", path, boss, NULL)->status, admins ? 403 : 204);
    }
}

static void a_name_may_be_that_of_several_projects(void **state)
{
    (void)state;
    char text[100], id[33];
    create("project", "{'project':{'name':'twin'}}", id);
    struct answer *a = get(admin(), 200, "/v1/quotas/twin");
    check_str(json_str(json_obj(a->body, "quota"), "project_id"), id);
    snprintf(text, sizeof(text), "{'project':{'name':'twin','domain_id':'%s'}}", domain);
    create("project", text, id);
    a = get(admin(), 409, "/v1/quotas/twin");
    check_str(message(a), "More than one project has the name twin; use its id.");
    (void)get(admin(), 200, "/v1/quotas/%s", id);
}

/* --- where the services are --------------------------------------------------------------------
 */

static void services_are_at(const char *public, const char *internal, const char *admins)
{
    const char *const want[] = {public, internal, admins};
    static const char *const names[] = {"public", "internal", "admin"};
    size_t i, images = 0;
    json_t *each;
    json_array_foreach(json_arr(get(admin(), 200, "/v3/endpoints")->body, "endpoints"), i, each)
    {
        const char *url = json_str_or(each, "url", "");
        for (size_t n = 0; n < array_len(want) && strstr(url, "identity") == NULL; n++) {
            if (strcmp(json_str_or(each, "interface", ""), names[n]) == 0) {
                check_str(url, want[n]);
                images++;
            }
        }
    }
    check_int(images, 3);
}

/* What the operator set goes before the address that moves with the admin endpoint. This test is
 * the last one: the settings stay. */
static void the_catalog_follows_the_settings(void **state)
{
    (void)state;
    services_are_at("https://virtual:9292", "http://inside:9292", "https://virtual:9292");
    const struct api_options options = {.public_endpoint = "https://outside/",
                                        .internal_endpoint = "",
                                        .virtual_url = "https://virtual:9292",
                                        .region = "RegionOne",
                                        .json_body_max = 1 << 20,
                                        .limit_default = 25,
                                        .limit_max = 1000};
    api_reconfigure(s.api, &options);
    services_are_at("https://outside", s.url, "https://virtual:9292");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(projects_are_found_by_their_tags),
        cmocka_unit_test(what_does_not_fit_is_refused),
        cmocka_unit_test(a_thing_stays_in_its_domain),
        cmocka_unit_test(users_see_the_scopes_that_they_have),
        cmocka_unit_test(roles_are_the_same_for_all_domains),
        cmocka_unit_test(an_administrator_of_a_domain_does_not_change_who_may_more),
        cmocka_unit_test(a_name_may_be_that_of_several_projects),
        cmocka_unit_test(the_catalog_follows_the_settings),
    };
    return cmocka_run_group_tests(tests, open_domain, site_close);
}
