/* The options of users, projects and domains: each one is enforced or refused. */
#include "site.h"

enum { WRONG_LOGINS = 12 }; /* more than one address may try in a minute */

static struct answer *patch(const char *kind, const char *id, const char *fields)
{
    char path[100], text[300];
    (void)snprintf(path, sizeof(path), "/v3/%ss/%s", kind, id);
    (void)snprintf(text, sizeof(text), "{'%s':{%s}}", kind, fields);
    return call("PATCH", path, admin(), text);
}

static int remove_it(const char *kind, const char *id)
{
    char path[100];
    (void)snprintf(path, sizeof(path), "/v3/%ss/%s", kind, id);
    return call("DELETE", path, admin(), NULL)->status;
}

static const json_t *options_after(const char *user, const char *fields)
{
    struct answer *a = patch("user", user, fields);
    check_int(a->status, 200);
    return json_obj(json_obj(a->body, "user"), "options");
}

static void a_change_keeps_the_options_that_it_does_not_name(void **state)
{
    (void)state;
    char id[33];
    create("user", "{'user':{'name':'merged','options':{'lock_password':true}}}", id);
    const json_t *options = options_after(id, "'options':{'ignore_password_expiry':true}");
    check(json_bool(options, "lock_password", false));
    check(json_bool(options, "ignore_password_expiry", false));
    check_int(json_object_size(options_after(id, "'options':{}")), 2);
    options = options_after(id, "'options':{'lock_password':null}");
    check_int(json_object_size(options), 1);
    check(json_object_get(options, "lock_password") == NULL);
}

static void an_option_that_is_not_enforced_is_refused(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        {"user", "'multi_factor_auth_enabled':true", "no multi-factor"},
        {"user", "'multi_factor_auth_rules':[['password','totp']]", "no multi-factor"},
        {"user", "'immutable':true", "a user has no option 'immutable'"},
        {"user", "'lock_password':'true'", "true or false"},
        {"project", "'imutable':true", "no option 'imutable'"},
        {"project", "'immutable':1", "true or false"},
        {"domain", "'lock_password':true", "no option 'lock_password'"},
    };
    char path[32], text[200], id[33];
    for (size_t i = 0; i < array_len(rows); i++) {
        const char *kind = rows[i][0];
        (void)snprintf(path, sizeof(path), "/v3/%ss", kind);
        (void)snprintf(text, sizeof(text), "{'%s':{'name':'r%zu','options':{%s}}}", kind, i,
                       rows[i][1]);
        struct answer *a = call("POST", path, admin(), text);
        check_int(a->status, 400);
        assert_non_null(strstr(message(a), rows[i][2]));
        (void)snprintf(text, sizeof(text), "{'%s':{'name':'r%zu'}}", kind, i);
        create(kind, text, id);
        (void)snprintf(text, sizeof(text), "'options':{%s}", rows[i][1]);
        check_int(patch(kind, id, text)->status, 400);
    }
    create("user",
           "{'user':{'name':'plain','options':{'multi_factor_auth_enabled':false,'multi_factor_"
           "auth_rules':[]}}}",
           id);
}

static void an_option_of_an_earlier_release_can_be_sent_back_and_removed(void **state)
{
    (void)state;
    store_now("{'op':'dir.put','kind':'user','id':'old','value':{'name':'old','domain_id':'default'"
              ",'options':{'a':1}}}");
    check_int(json_int(options_after("old", "'options':{'a':1}"), "a", 0), 1);
    check_int(patch("user", "old", "'options':{'a':2}")->status, 400);
    check_int(json_object_size(options_after("old", "'options':{'a':null}")), 0);
}

static void an_immutable_entry_only_lets_that_option_be_lifted(void **state)
{
    (void)state;
    static const char *const kinds[] = {"project", "domain"}, *const lifts[] = {
                                                                  "'options':{'immutable':false}",
                                                                  "'options':{'immutable':null}"};
    for (size_t i = 0; i < array_len(kinds); i++) {
        char text[128], id[33];
        (void)snprintf(text, sizeof(text),
                       "{'%s':{'name':'fixed','enabled':false,'options':{'immutable':true}}}",
                       kinds[i]);
        create(kinds[i], text, id);
        check_int(remove_it(kinds[i], id), 403);
        check_int(patch(kinds[i], id, "'name':'other'")->status, 403);
        check_int(patch(kinds[i], id, "'cost_center':'7'")->status, 403);
        check_int(patch(kinds[i], id, "'enabled':true,'options':{'immutable':false}")->status, 403);
        check_int(patch(kinds[i], id, lifts[i])->status, 200);
        check_int(patch(kinds[i], id, "'name':'other'")->status, 200);
        check_int(remove_it(kinds[i], id), 204);
    }
}

static void an_immutable_project_keeps_its_tags_and_its_domain(void **state)
{
    (void)state;
    char text[160], domain[33], project[33], tags[100], tag[110];
    create("domain", "{'domain':{'name':'around','enabled':false}}", domain);
    (void)snprintf(
        text, sizeof(text),
        "{'project':{'name':'p','domain_id':'%s','tags':['a'],'options':{'immutable':true}}}",
        domain);
    create("project", text, project);
    (void)snprintf(tags, sizeof(tags), "/v3/projects/%s/tags", project);
    (void)snprintf(tag, sizeof(tag), "%s/a", tags);
    check_int(call("PUT", tags, admin(), "{'tags':[]}")->status, 403);
    check_int(call("DELETE", tags, admin(), NULL)->status, 403);
    check_int(call("PUT", tag, admin(), NULL)->status, 403);
    check_int(call("DELETE", tag, admin(), NULL)->status, 403);
    check_int(remove_it("domain", domain), 403);
    check_int(json_array_size(json_arr(get(admin(), 200, "%s", tags)->body, "tags")), 1);
    check_int(patch("project", project, "'options':{'immutable':false}")->status, 200);
    check_int(remove_it("domain", domain), 204);
}

static void only_an_administrator_changes_a_locked_password(void **state)
{
    (void)state;
    struct member m;
    char path[100];
    make_member("team", &m);
    (void)options_after(m.user, "'options':{'lock_password':true}");
    (void)snprintf(path, sizeof(path), "/v3/users/%s/password", m.user);
    struct answer *a =
        call("POST", path, m.token, "{'user':{'original_password':'pw','password':'mine'}}");
    check_int(a->status, 400);
    assert_non_null(strstr(message(a), "lock_password"));
    check_int(login("team", "pw", NULL)->status, 201);
    check_int(patch("user", m.user, "'password':'reset'")->status, 200);
    check_int(login("team", "reset", NULL)->status, 201);
}

static void wrong_passwords_do_not_lock_out_an_exempt_user(void **state)
{
    (void)state;
    char id[33];
    make_user("robot", "default", id);
    (void)options_after(id, "'options':{'ignore_lockout_failure_attempts':true}");
    for (int i = 0; i < WRONG_LOGINS; i++) {
        check_int(login("robot", "wrong", NULL)->status, 401);
    }
    check_int(login("robot", "pw", NULL)->status, 201);
    (void)options_after(id, "'options':{'ignore_lockout_failure_attempts':false}");
    check_int(login("robot", "pw", NULL)->status, 429);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_keeps_the_options_that_it_does_not_name),
        cmocka_unit_test(an_option_that_is_not_enforced_is_refused),
        cmocka_unit_test(an_option_of_an_earlier_release_can_be_sent_back_and_removed),
        cmocka_unit_test(an_immutable_entry_only_lets_that_option_be_lifted),
        cmocka_unit_test(an_immutable_project_keeps_its_tags_and_its_domain),
        cmocka_unit_test(only_an_administrator_changes_a_locked_password),
        cmocka_unit_test(wrong_passwords_do_not_lock_out_an_exempt_user),
    };
    return cmocka_run_group_tests(tests, site_open, site_close);
}
